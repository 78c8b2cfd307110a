/**
 * What the simulated user of `--mode operator` has requested and permitted. The invariants know only this and the
 * simulation.
 */
import type { DrainRule } from "../../../../provider/model/inputs";
import { isWorkerName } from "../../engine/queries";
import type { Scene } from "../../engine/scene";
import { hostsOf, type SceneProgram } from "../../engine/scene-program";
import type { App } from "../../sim";

/**
 * `rebuild` is a delete-first replacement on the same machine. If one run adds the new nodes and a second run removes
 * the old nodes, the second run is a `shrink`.
 */
export type ChangeKind = "replacement" | "rebuild" | "shrink" | "reboot";

export class UserIntent {
    /** The host names and addresses in the current run's overrides: `PULUMI_MKE_*` variables that accept a loss. */
    accepted: readonly string[] = [];
    /** Each selector has the form `app=<name>`. */
    rules: readonly DrainRule[] = [];
    concurrency = 1;

    /** `program` is the program of the current run, without its `drain` input. */
    constructor(
        private readonly scene: Scene,
        public kind: ChangeKind,
        public program: SceneProgram,
    ) {}

    /** The `drain` input, without the values that are defaults. */
    get drain(): object {
        const { concurrency, rules } = this;
        return {
            ...(rules.length > 0 && { rules }),
            ...(concurrency > 1 && { concurrency }),
        };
    }

    /** Returns what the user has asked for the application's local volumes. */
    fateOf({ options: { name } }: App): DrainRule["volumes"] {
        return this.rules.find(({ selector = `app=${name}`, volumes }) => volumes && selector === `app=${name}`)
            ?.volumes;
    }

    /** Returns whether an override accepts the losses that removing this host causes. */
    isAccepted(name: string): boolean {
        return this.accepted.includes(name) || this.accepted.includes(this.scene.sim.getHost(name).address);
    }

    /** Returns whether the program removes the host's Node, even if the host then joins again. */
    removes(name: string): boolean {
        return !hostsOf(this.program).includes(name) || (this.kind === "rebuild" && isWorkerName(name));
    }
}
