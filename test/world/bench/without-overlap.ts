/** Preloaded in a provider process, so that controllers keep the lock while their Node starts and while their host is reset. */
import { InFlight } from "../../../provider/run/in-flight";

InFlight.prototype.mayYieldLock = () => false;
InFlight.prototype.mayResetLater = () => false;
