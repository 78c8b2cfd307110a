/** The inputs and the state of `MkeJoinToken`. `sdk/join-token.ts` documents the fields. */
import type { NodeInputs, StoredInputs } from "../inputs";

export const JOIN_TOKEN_TYPE = "pulumi-nodejs:dynamic/mke:JoinToken";

/** The inputs that shape the user data. */
export interface WorkerTemplate extends Pick<
    NodeInputs,
    "labels" | "taints" | "installFlags" | "environment" | "dataDir" | "kubeletRootDir"
> {
    readonly nodeNameCommand?: string;
    readonly k0s: {
        readonly installPath: string;
        readonly mirror?: string;
        /** By file name, such as `k0s-v1.37.4+k0s.0-amd64`. */
        readonly checksums?: Readonly<Record<string, string>>;
    };
}

export interface JoinTokenInputs extends WorkerTemplate, Pick<StoredInputs, "cluster" | "owner" | "triggers"> {
    /** In hours. */
    readonly expiresAfter: number | false;
    /** In seconds. */
    readonly timeout: number;
}

/** The part of the state that only a replacement changes. */
export interface IssuedToken {
    readonly token: string;
    /** The public part of the token. */
    readonly tokenId: string;
    readonly clusterId: string;
    readonly caFingerprint: string;
    readonly joinAddress: string;
    /** RFC 3339. Absent if the token never expires. */
    readonly expiresAt?: string;
}

export interface JoinTokenState extends JoinTokenInputs, IssuedToken {
    readonly k0sVersion: string;
    /** The flags that `userData` has taken from the controllers. */
    readonly clusterFlags: readonly string[];
    readonly userData: string;
    readonly drift: readonly string[];
}
