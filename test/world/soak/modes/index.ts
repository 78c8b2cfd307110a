/** The values of `--mode`. */
import type { Mode } from "../driver";
import { bootstrapMode } from "./bootstrap";
import { daysMode } from "./days";
import { editsMode } from "./edits";
import { faultsMode } from "./faults";
import { machinesMode } from "./machines";
import { historiesMode } from "./manifest-histories";
import { manifestsMode } from "./manifests";
import { incidentsMode, mistakesMode } from "./mistakes";
import { operatorMode } from "./operator";
import { pairsMode } from "./pairs";
import { restoreMode } from "./restore";
import { rolloutsMode } from "./rollouts";
import { settingsMode } from "./settings";
import { undeclaredMode } from "./undeclared";
import { upgradesMode } from "./upgrades";

/** Of ten consecutive seeds, four run `edits`, four `faults`, one `bootstrap` and one `upgrades`. */
const mixedMode: Mode = (options) => {
    if (options.seed % 10 === 8) return bootstrapMode(options);
    if (options.seed % 10 === 9) return upgradesMode(options);
    return options.seed % 5 < 2 ? editsMode(options) : faultsMode(options);
};

/** Every fourth seed runs `--mode pairs`. Its seed selects the pair, and the factor 11 spreads the selection. */
const editsAndPairsMode: Mode = (options) =>
    options.seed % 4 === 0 ? pairsMode({ ...options, seed: options.seed * 11 }) : editsMode(options);

export const MODES: ReadonlyMap<string, Mode> = new Map([
    ["faults", faultsMode],
    ["edits", editsAndPairsMode],
    ["pairs", pairsMode],
    ["bootstrap", bootstrapMode],
    ["restore", restoreMode],
    ["operator", operatorMode],
    ["rollouts", rolloutsMode],
    ["settings", settingsMode],
    ["manifests", manifestsMode],
    ["histories", historiesMode],
    ["upgrades", upgradesMode],
    ["slips", mistakesMode],
    ["incidents", incidentsMode],
    ["days", daysMode],
    ["undeclared", undeclaredMode],
    ["machines", machinesMode],
    ["mixed", mixedMode],
]);
