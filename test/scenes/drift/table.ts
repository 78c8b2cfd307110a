import { BOOT_ROWS } from "./boot-rows";
import type { DriftRow } from "./row";
import { VALUE_ROWS } from "./value-rows";

/** Each kind of drift, in the order of docs/guides/drift-in-ci.md. */
export const DRIFT_TABLE: readonly DriftRow[] = [...BOOT_ROWS, ...VALUE_ROWS];
