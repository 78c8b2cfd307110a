/** Changes to what the program declares, and to the control plane. */
import type { DriftRow } from "./row";

export const VALUE_ROWS: readonly DriftRow[] = [];
