import type * as pulumi from "@pulumi/pulumi";
import type { NodeIntent } from "../provider/model/program/intent";

/** A `NodeIntent` as the SDK sends it. Pulumi resolves the promises and Outputs before the provider receives it. */
export type IntentInputs = { readonly [Field in keyof NodeIntent]: Unresolved<NodeIntent[Field]> };

type Unresolved<T> = pulumi.Input<T | undefined> | { readonly [Key in keyof T]: pulumi.Input<T[Key]> };
