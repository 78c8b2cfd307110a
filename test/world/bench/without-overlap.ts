/**
 * The baseline of overlap.ts preloads this file into the provider. A joining controller then keeps the cluster-wide
 * lock until its Node is Ready, so the next controller cannot start its join early.
 */
import { InFlightOperations } from "../../../provider/run/in-flight";

InFlightOperations.prototype.mayYieldLock = () => false;
