import type { RolloutCase } from "./fleet";
import { RISK_CASES } from "./risk-cases";

export const ROLLOUT_CASES: readonly RolloutCase[] = [...RISK_CASES];
