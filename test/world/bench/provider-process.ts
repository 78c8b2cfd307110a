/** A child process that loads Pulumi's SDK and the provider, like a dynamic provider's process, and times its calls. */
// This import must come first, because it times the loading of the SDK.
import { SDK_LOAD_SECONDS } from "./sdk-load-time";
import * as providers from "../../../provider";
import { closeAll } from "../../../provider/adapters/ssh/pool";
import { LOG_VARIABLE, logInto } from "../../../provider/basics/log";
import { clearSnapshotCache } from "../../../provider/cluster/snapshot-cache";
import type { RawObject } from "../../../provider/model/raw-object";
import type { NodeKind } from "../../../provider/model/inputs";
import { type Cost, costOf, forEachConcurrently } from "./measure";
import { serve } from "./bench-process";

/** A node resource as a Pulumi program declares it. */
export interface DeclaredNode {
    readonly kind: NodeKind;
    readonly args: RawObject;
}

/** A node resource as Pulumi's state stores it. */
export interface StoredNode {
    readonly kind: NodeKind;
    readonly id: string;
    readonly outs: RawObject;
}

let log = "";

export const methods = {
    /** Checks and creates the nodes, as `pulumi up` does. */
    async create(nodes: readonly DeclaredNode[]) {
        const created: StoredNode[] = [];
        const cost = await costOf(() =>
            forEachConcurrently(nodes, async ({ kind, args }) => {
                const inputs = await checkedInputs({ kind, args }, {});
                created.push({ kind, ...(await providers[kind].create(inputs)) });
            }),
        );
        return { created, cost };
    },

    /** Reads the nodes, as `pulumi refresh` does. Fails unless every node is ready. */
    read: (nodes: readonly StoredNode[]): Promise<Cost> =>
        costOf(() =>
            forEachConcurrently(nodes, async ({ kind, id, outs }) => {
                const { props } = await providers[kind].read(id, outs);
                if (props?.["status"] !== "ready") throw new Error(`${id}: ${JSON.stringify(props?.["drift"])}`);
            }),
        ),

    /** Checks the new inputs and updates the node, as `pulumi up` does. */
    update: ({ kind, id, outs }: StoredNode, args: RawObject): Promise<Cost> =>
        costOf(async () => providers[kind].update(id, outs, await checkedInputs({ kind, args }, outs))),

    delete: ({ kind, id, outs }: StoredNode): Promise<Cost> => costOf(() => providers[kind].delete(id, outs)),

    /** Starts to record the debug log, which has a line for every stage. */
    recordLog(): void {
        process.env[LOG_VARIABLE] = "debug";
        logInto({ write: (text) => (log += text) });
    },

    recordedLog: () => log,

    sdkLoadSeconds: () => SDK_LOAD_SECONDS,

    /** Closes all SSH connections and clears the cached cluster state, so that the next call cannot reuse them. */
    disconnect(): void {
        closeAll();
        clearSnapshotCache();
    },
};

async function checkedInputs({ kind, args }: DeclaredNode, olds: RawObject): Promise<RawObject> {
    const { inputs, failures } = await providers[kind].check(olds, args);
    if (failures.length > 0) throw new Error(JSON.stringify(failures));
    return inputs;
}

serve(methods);
