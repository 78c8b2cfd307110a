/** A process like Pulumi's for a dynamic provider: with the SDK and this package in it. */
import { SDK_SECONDS } from "./sdk";
import * as kinds from "../../../provider";
import { closeAll } from "../../../provider/adapters/ssh/pool";
import { LOG_VARIABLE, logInto } from "../../../provider/basics/log";
import { clearSnapshotCache } from "../../../provider/cluster/snapshot-cache";
import type { RawObject } from "../../../provider/model/raw-object";
import type { NodeKind } from "../../../provider/model/inputs";
import { type Cost, costOf, inParallel } from "./cost";
import { serve } from "./process";

/** What a program says of a node. */
export interface Wanted {
    readonly kind: NodeKind;
    readonly program: RawObject;
}

/** A node as Pulumi's state has it. */
export interface Made {
    readonly kind: NodeKind;
    readonly id: string;
    readonly outs: RawObject;
}

export type Provider = typeof provider;

let log = "";

const provider = {
    /** `pulumi up`. */
    async create(nodes: readonly Wanted[]): Promise<{ readonly made: readonly Made[]; readonly cost: Cost }> {
        const made: Made[] = [];
        const cost = await costOf(() =>
            inParallel(nodes, async ({ kind, program }) => {
                const { inputs, failures } = await kinds[kind].check({}, program);
                if (failures.length > 0) throw new Error(JSON.stringify(failures));
                made.push({ kind, ...(await kinds[kind].create(inputs)) });
            }),
        );
        return { made, cost };
    },

    /** `pulumi refresh`; nothing has drifted. */
    read: (nodes: readonly Made[]): Promise<Cost> =>
        costOf(() =>
            inParallel(nodes, async ({ kind, id, outs }) => {
                const { props } = await kinds[kind].read(id, outs);
                if (props?.["status"] !== "ready") throw new Error(`${id}: ${JSON.stringify(props?.["drift"])}`);
            }),
        ),

    remove: ({ kind, id, outs }: Made): Promise<Cost> => costOf(() => kinds[kind].delete(id, outs)),

    /** Keeps the line of every stage from now on. */
    recordLog(): void {
        process.env[LOG_VARIABLE] = "debug";
        logInto({ write: (text) => (log += text) });
    },

    recordedLog: () => log,

    sdkSeconds: () => SDK_SECONDS,

    /** The next operation finds no connection and no cluster snapshot of this one. */
    disconnect(): void {
        closeAll();
        clearSnapshotCache();
    },
};

serve(provider);
