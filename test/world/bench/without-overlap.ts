/** Preloaded in a provider process, so that controllers keep the lock while their Node starts. */
import { InFlight } from "../../../provider/run/in-flight";

InFlight.prototype.mayYieldLock = () => false;
