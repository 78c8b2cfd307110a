/** Runs in an example's process, and adds inputs to its resources without changing its text. */
import assert from "node:assert/strict";
import * as mke from "pulumi-mke";

export interface AddedInputs {
    readonly MkeControlPlane?: Partial<mke.MkeControlPlaneArgs>;
    readonly MkeWorkerPool?: Partial<mke.MkeWorkerPoolArgs>;
    readonly MkeControllerNode?: Partial<mke.MkeControllerNodeArgs>;
    readonly MkeWorkerNode?: Partial<mke.MkeWorkerNodeArgs>;
    readonly MkeJoinToken?: Partial<mke.MkeJoinTokenArgs>;
}

/** Wraps the constructors that later imports of pulumi-mke receive. */
export function addInputs(added: AddedInputs): void {
    const wrapped = (Object.keys(added) as (keyof AddedInputs)[]).map((type) => {
        const constructor = new Proxy(mke[type], {
            construct: (target, [name, args, options]: unknown[]) =>
                Reflect.construct(target, [name, merged(args, added[type]), options]) as object,
        });
        return [type, constructor] as const;
    });
    const loaded = require.cache[require.resolve("pulumi-mke")] ?? assert.fail("pulumi-mke is not loaded");
    loaded.exports = { ...mke, ...Object.fromEntries(wrapped) };
}

/** Merges plain objects recursively. Any other value of `added` replaces the value of `base`. */
export function merged<T>(base: T, added: T): T {
    if (!isPlainObject(base) || !isPlainObject(added)) return added;
    const entries = Object.entries(added).map(([key, value]) => [key, merged(base[key], value)] as const);
    return { ...base, ...Object.fromEntries(entries) };
}

function isPlainObject(value: unknown): value is Record<string, unknown> {
    return typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype;
}
