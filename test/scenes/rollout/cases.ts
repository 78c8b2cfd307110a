import type { RolloutCase } from "./fleet";
import { MAINTENANCE_CASES } from "./maintenance-cases";
import { RISK_CASES } from "./risk-cases";

export const ROLLOUT_CASES: readonly RolloutCase[] = [...RISK_CASES, ...MAINTENANCE_CASES];
