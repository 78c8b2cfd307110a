import { BALANCER_CASES } from "./balancer-cases";
import type { RolloutCase } from "../../world/engine/fleet";
import { MACHINE_CASES } from "./machine-cases";
import { MAINTENANCE_CASES } from "./maintenance-cases";
import { REQUEST_CASES } from "./request-cases";
import { RISK_CASES } from "./risk-cases";
import { SUCCESSOR_CASES } from "./successor-cases";
import { TABLE_CASES } from "./table-cases";
import { TURN_CASES } from "./turn-cases";

export const ROLLOUT_CASES: readonly RolloutCase[] = [
    ...RISK_CASES,
    ...MAINTENANCE_CASES,
    ...TURN_CASES,
    ...SUCCESSOR_CASES,
    ...TABLE_CASES,
    ...BALANCER_CASES,
    ...MACHINE_CASES,
    ...REQUEST_CASES,
];
