/**
 * Pulumi deletes and updates machines without calling the provider of their nodes, so these guards run in the program's
 * own process (safety.md 45).
 */
import { adviceToPaste, formatMessage } from "../../provider/basics/message";
import { oncePerRun } from "../program-run";
import { sdk } from "../program-sdk";
import { isMocked } from "../sdk-internals";
import { warn } from "../warn";
import { findRefusals } from "./final-check";
import { hooksFor, registerHooks } from "./hooks";
import { findRegistration, interceptRun, isInlineProgram, registrations } from "./monitor";
import { nameOf, readMachines } from "./stored-machines";

/**
 * Keeps Pulumi from deleting the machine of a working node, or from stopping several at once. An inline Automation API
 * program must call this first. Any other program needs no call, because importing the package has the same effect.
 */
export function protectMachines(): void {
    if (isProgramRunning()) guardedRun().isFromStart = true;
}

/** Call for each node. Starts the guards late, if nothing has started them. */
export function watchMachines(): void {
    if (!isProgramRunning()) return;
    guardedRun();
    // The run is about to overwrite the state.
    void readMachines();
}

/** False at the top of an Automation API script, in a unit test, and in the plugin for other languages. */
function isProgramRunning(): boolean {
    return sdk.runtime.getStackResource() !== undefined && sdk.runtime.hasMonitor() && !isMocked();
}

const guardedRun = oncePerRun(() => {
    const run = { isFromStart: false };
    interceptRun({
        hooksFor,
        async findRefusals() {
            // A delete fails if its stored hook is not registered, even after the machine's node has left.
            if ((await readMachines()).hasCandidates) await registerHooks();
            if (!run.isFromStart && isInlineProgram()) await warnOfMissedMachine();
            return (await findRefusals()).map(formatMessage);
        },
    });
    return run;
});

async function warnOfMissedMachine(): Promise<void> {
    for (const urn of (await readMachines()).nodesByMachine.keys()) {
        if (registrations().has(urn) || (await findRegistration(urn)) === undefined) continue;
        const what = `the machine ${nameOf({ urn })} is not protected, because it was registered before any node`;
        const advice = adviceToPaste("Begin the inline program with:", "mke.protectMachines();");
        return warn(formatMessage({ what, advice }));
    }
}
