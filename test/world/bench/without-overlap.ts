/** Preloaded in a provider process, so that controllers keep the lock while their Node starts. */
import { InFlightOperations } from "../../../provider/run/in-flight";

InFlightOperations.prototype.mayYieldLock = () => false;
