/** The baseline of overlap.ts preloads this file, so that a joining controller keeps the lock until its Node is Ready. */
import { InFlightOperations } from "../../../provider/run/in-flight";

InFlightOperations.prototype.mayYieldLock = () => false;
