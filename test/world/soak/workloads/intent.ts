/**
 * What the simulated user of `--mode operator` has requested and permitted. The invariants know only this and the
 * simulation.
 */
import type { Scene } from "../../engine/scene";
import { hostsOf, type SceneProgram } from "../../engine/scene-program";

/** The values of the input `drain.protection`. */
export type Protection = "strict" | "standard";

/**
 * `rebuild` is a delete-first replacement on the same machine. If one run adds the new nodes and a second run removes
 * the old nodes, the second run is a `shrink`.
 */
export type ChangeKind = "replacement" | "rebuild" | "shrink" | "reboot";

export class Intent {
    /** The host names and addresses in the current run's overrides: `PULUMI_MKE_*` variables that accept a loss. */
    accepted: readonly string[] = [];
    deleteLocalData: true | "recreate" | undefined;
    concurrency = 1;

    /** `program` is the program of the current run, without its `drain` input. */
    constructor(
        private readonly scene: Scene,
        readonly protection: Protection,
        public kind: ChangeKind,
        public program: SceneProgram,
    ) {}

    /** The default policy only warns of most losses in a shrink. */
    get isLenient(): boolean {
        return this.protection === "standard" && this.kind === "shrink";
    }

    get drain(): object {
        const { protection, deleteLocalData, concurrency } = this;
        return {
            ...(protection === "strict" && { protection }),
            ...(deleteLocalData !== undefined && { deleteLocalData }),
            ...(concurrency > 1 && { concurrency }),
        };
    }

    isAccepted(name: string): boolean {
        return this.accepted.includes(name) || this.accepted.includes(this.scene.sim.getHost(name).address);
    }

    /** The program removes the host's Node, even if the host then joins again. */
    removes(name: string): boolean {
        return !hostsOf(this.program).includes(name) || (this.kind === "rebuild" && name.startsWith("w"));
    }
}
