/**
 * The controller and worker providers that tests share. Both delegate to the current run, which is the provider's
 * memory of one Pulumi command.
 */
import type { NodeProvider } from "../../../provider";
import type { NodeKind } from "../../../provider/model/inputs";
import { createNodeProvider } from "../../../provider/node-provider";
import { Run } from "../../../provider/run/run";

let run = new Run();

/** Starts a new run, as if the provider process had been restarted. */
export function newRun(): Run {
    return (run = new Run());
}

export function currentRun(): Run {
    return run;
}

export const controller = providerOfCurrentRun("controller");
export const worker = providerOfCurrentRun("worker");

function providerOfCurrentRun(kind: NodeKind): NodeProvider {
    const provider = () => createNodeProvider(kind, run);
    return {
        check: (olds, news) => provider().check(olds, news),
        diff: (id, olds, news) => provider().diff(id, olds, news),
        create: (inputs) => provider().create(inputs),
        read: (id, outs) => provider().read(id, outs),
        update: (id, olds, news) => provider().update(id, olds, news),
        delete: (id, outs) => provider().delete(id, outs),
    };
}
