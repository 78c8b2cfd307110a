/**
 * Compares an update's plan with what its `diff` has announced (safety.md 42). For example, a commit adds a label, and
 * an administrator has edited k0s.yaml since the last refresh. Restoring the file needs a restart that nobody has seen
 * in a preview, so the update applies the label and stores the edit as drift.
 */
import { formatMessage } from "../../basics/message";
import { formatList } from "../../basics/text";
import { type Drift, otherDrift } from "../../model/drift";
import { describeDrift } from "../../model/drift-sentences";
import { type HostFacts, isReconfiguration } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { type Announced, type Impact, isDynamicChange, permits, worstImpact } from "../../model/rollout/impact";
import { compareDeclaredSettings } from "../../model/settings/changes";
import { settingsOf } from "../host/applied-inputs";
import { ownershipMarkerOf } from "../identity/identity";
import { type Refusal, refuse } from "../plans/refusal";
import type { Repair } from "../repair/repair-plan";
import { type PendingWork, planChangeSequence } from "./change-sequence";

interface InPlacePlan extends PendingWork {
    readonly kind: "update-in-place";
    readonly host: HostFacts;
    readonly drain: boolean;
}

const NEEDS: Readonly<Record<Impact, string>> = {
    none: "an update",
    runtime: "a restart of containerd",
    restart: "a restart of k0s",
    drain: "a drain",
    reboot: "a reboot",
    erase: "a rebuild of the node",
};

export function impactOf(
    plan: InPlacePlan | { readonly kind: "finish" | "rebuild"; readonly resetsHost?: boolean },
    inputs: NodeInputs,
): Impact {
    if (plan.kind !== "update-in-place") return plan.kind === "rebuild" || plan.resetsHost ? "erase" : "restart";
    const { repair } = plan;
    const changes = { ...plan.changes, settingsRestart: restartsForSettings(plan, inputs) };
    const impacts = planChangeSequence({ ...plan, changes }, inputs).map(({ disruption }): Impact => disruption);
    if (plan.drain) impacts.push("drain");
    if (repair.staleApiServer !== undefined) impacts.push("restart");
    return worstImpact(repair.action === "start" ? impacts.filter((impact) => impact === "reboot") : impacts);
}

/** The most that an update with this repair may do. An announced redirect permits a restart only if it takes place. */
export function announcedImpact({ announced, isRedirectAnnounced }: Announced, repair?: Repair): Impact | undefined {
    const redirects = isRedirectAnnounced === true && repair?.staleApiServer !== undefined;
    return redirects && !permits(announced, "restart") ? "restart" : announced;
}

function restartsForSettings(
    { host, changes: { settings, settingsRestart } }: InPlacePlan,
    inputs: NodeInputs,
): boolean {
    if (settings === undefined) return false;
    const record = ownershipMarkerOf(host)?.operation;
    if (isReconfiguration(record) && record?.restart === true) return true;
    const edits = compareDeclaredSettings(settings, settingsOf(inputs));
    return settingsRestart && !isDynamicChange(host.units.controller?.args ?? [], edits);
}

/** The whole update waits for the next run, whose `diff` announces `impact` because of the stored drift. */
export function refuseUnannounced(found: readonly Drift[], impact: Impact): Refusal {
    const drift = found.length > 0 ? found : [otherDrift("the host differs from the stored inputs")];
    const unannounced = drift.map((entry) => ({ ...entry, impact }));
    return { ...refuse(describeUnannounced(unannounced), []), unannounced };
}

export function describeUnannounced(drift: readonly Drift[]): string {
    const need = NEEDS[worstImpact(drift.flatMap(({ impact }) => impact ?? []))];
    return `${formatList(drift.map(describeDrift), "; ")}. The repair needs ${need}, which this run has not announced`;
}

export function postponedWarning(drift: readonly Drift[]): string {
    return formatMessage({
        what: "a repair is left to the next `pulumi up`",
        evidence: describeUnannounced(drift),
        advice: "To keep a manual edit, put its value into the program first.",
    });
}
