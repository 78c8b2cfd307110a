/** A preview and the update that follows it agree, unless something else changes in between. */
import { serviceActionOf } from "../../engine/events";
import type { Scene } from "../../engine/scene";
import type { SceneProgram } from "../../engine/scene-program";
import type { Outcome } from "../../engine/stack";
import type { SimEvent } from "../../sim";
import type { Invariant } from "../checker";
import { SCANNED_OUTPUT, type Trial } from "../driver";

/**
 * The defects of a program that a preview need not refuse. `hidden`: it may show only once k0s runs with it, as a
 * missing chart does. `external`: another provider may fix it in the same run, so the preview must only warn of it.
 */
type Defect = "hidden" | "external";

interface Forecast {
    /** The refusal that the preview has foreseen, or "". */
    readonly refusal: string;
    readonly defect: Defect | undefined;
}

export class PreviewAgreement implements Invariant {
    private forecast: Forecast | undefined;

    constructor(
        private readonly scene: Scene,
        private readonly trial: Trial,
    ) {}

    /** Returns the preview's errors, or "". The trial's next command must be the update to the same program. */
    async preview(changes: Partial<SceneProgram>, defect?: Defect, env: Record<string, string> = {}): Promise<string> {
        const refusal =
            (await this.trial.withinLimit(this.scene.preview(changes, { env, ...SCANNED_OUTPUT }))) ?? "unfinished";
        this.trial.recordTestedCase(refusal === "" ? "a preview passes" : "a preview refuses", `\n${refusal}`);
        for (const line of this.scene.log) this.trial.note(`  ${line}`);
        const warning = defect === "external" ? /would be refused: .*/.exec(this.scene.warnings)?.[0] : undefined;
        this.forecast = { refusal: warning ?? refusal, defect };
        return refusal;
    }

    /** Call this when something happens that the preview could not read. Injected faults and kills need no call. */
    invalidate(): void {
        this.forecast = undefined;
    }

    onEvent(event: SimEvent): void {
        if (this.forecast?.defect === "hidden" && serviceActionOf(event).includes("start")) this.invalidate();
    }

    afterCommand(outcomes: readonly Outcome[], isUndisturbed: boolean): void {
        const refusal = this.forecast?.refusal;
        this.invalidate();
        if (refusal === undefined || !isUndisturbed) return;
        const { checker } = this.trial;
        const [failure] = outcomes.flatMap(({ error }) => error?.message ?? []);
        if (refusal === "") checker.require(failure === undefined, `preview: it passed, but up failed: ${failure}`);
        else checker.require(failure !== undefined, `preview: it refused an up that succeeds: ${refusal}`);
    }
}
