import type { Kube } from "../adapters/kube";
import type { Occasion, Settlement, Standing } from "../decide/tables/settlement";
import type { NodeObject } from "../model/cluster";
import type { Drift } from "../model/drift";
import type { EffectKind, OpenEffect } from "../model/effects";
import { OWNER_ANNOTATION } from "../model/membership/node-identity";
import type { Operation } from "../stages/operation";

/** Where the records of effects are read: the API, or facts that have already been gathered. */
export type RecordSource = Pick<Kube, "nodes" | "etcdMembers" | "leases" | "clusterAnnotations" | "now">;

export type Found<T> = Omit<OpenEffect, "kind"> & {
    readonly record: T;
    /** The record does not justify an update, for example because it is too old. It is settled only along with others. */
    readonly isUnreported?: boolean;
};

/** One entry of the list of effects. `T` is its record. */
export interface Effect<T = unknown> {
    readonly kind: EffectKind;
    /** Finds and describes the open effects. */
    find(source: RecordSource): Promise<Found<T>[]>;
    /** The facts that this kind's rules need besides `isOwn`. */
    assess?(operation: Operation, record: T, occasion: Occasion): Partial<Standing> | Promise<Partial<Standing>>;
    /** Must be idempotent, and delete each record last. */
    settle(operation: Operation, records: readonly T[], settlement: Exclude<Settlement, "leave">): Promise<void>;
}

export function foundOnNode<T>({ name, annotations }: NodeObject, record: T, drift: Drift): Found<T> {
    return { nodeName: name, owner: annotations[OWNER_ANNOTATION], record, drift };
}
