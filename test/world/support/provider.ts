/**
 * The controller and worker providers that tests share. Both delegate to the current run, which is the provider's
 * memory of one Pulumi command.
 */
import type { NodeProvider } from "../../../provider";
import { createNodeProvider } from "../../../provider/node-provider";
import { Run } from "../../../provider/run/run";

let run: Run;
let controllers: NodeProvider;
let workers: NodeProvider;

/** Starts a new run, as if the provider process had been restarted. */
export function newRun(): Run {
    run = new Run();
    [controllers, workers] = [createNodeProvider("controller", run), createNodeProvider("worker", run)];
    return run;
}

newRun();

export function currentRun(): Run {
    return run;
}

export const controller: NodeProvider = delegateTo(() => controllers);
export const worker: NodeProvider = delegateTo(() => workers);

function delegateTo(provider: () => NodeProvider): NodeProvider {
    return {
        check: (olds, news) => provider().check(olds, news),
        diff: (id, olds, news) => provider().diff(id, olds, news),
        create: (inputs) => provider().create(inputs),
        read: (id, outs) => provider().read(id, outs),
        update: (id, olds, news) => provider().update(id, olds, news),
        delete: (id, outs) => provider().delete(id, outs),
    };
}
