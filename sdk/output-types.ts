/**
 * Public types of the `connection` and `cluster` outputs. Programs written for any earlier release must still compile.
 */
import type * as model from "../provider/model/inputs";

/**
 * For fields that were required in one release and optional in another. Only `any` compiles both in programs that read
 * the field without a check and in programs that omit it.
 */
// eslint-disable-next-line @typescript-eslint/no-explicit-any
type Unchecked = any;

/** SSH settings of a host, with defaults applied. {@link DirectConnection} has stricter types for `user` and `port`. */
export interface Connection extends model.Connection {
    /** A string. Absent only if it is left to the OpenSSH configuration. */
    readonly user?: Unchecked;
    /** A number. Absent only if it is left to the OpenSSH configuration. */
    readonly port?: Unchecked;
}

/** A controller's address, and its SSH settings if they differ from `cluster.connection`. */
export interface ControllerAddress<Settings = Connection> {
    readonly host: string;
    readonly connection?: Settings;
}

/** A controller that the program lists by its address alone. Programs of 0.1.0 could list only objects, and read their fields. */
export type BareAddress = string & {
    /** @deprecated Undefined for a string. Check `typeof` first, or use the node's `controllers` output. */
    readonly host?: Unchecked;
    /** @deprecated Undefined for a string. Check `typeof` first. */
    readonly connection?: Unchecked;
};

/** The `cluster` input as stored in state. */
export interface ClusterInputs<Settings = Connection> extends Omit<model.ClusterInputs, "controllers"> {
    readonly controllers: readonly (BareAddress | ControllerAddress<Settings>)[];
    /** Default SSH settings for controllers; absent if every controller has its own. */
    readonly connection?: Settings;
}
