export { planAdd } from "../join/plan-add";
export { planRemove } from "../removal/plan-remove";
export type * from "./plan-types";
