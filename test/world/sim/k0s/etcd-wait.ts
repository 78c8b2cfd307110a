/** How a starting k0s waits for its etcd to serve (see docs/development/observed.md 5). */
import { isOlder } from "../../../../provider/model/versions/k0s-version";
import { TIMING } from "../timing";
import type { K0sDaemon } from "./daemon";

const WARNING_SECONDS = 10;

export class EtcdWait {
    /** The seconds after which k0s exits. From 1.37, it waits indefinitely. */
    readonly timeout: number;
    private isWarning = false;

    constructor(private readonly daemon: K0sDaemon) {
        this.timeout = isOlder(daemon.config.version, "v1.37.0+k0s.0") ? TIMING.etcdStartTimeout : Infinity;
    }

    begin(): void {
        this.isWarning = this.timeout === Infinity;
        if (this.isWarning) this.warnLater();
    }

    end(): void {
        if (this.isWarning) this.daemon.unit.log('level=info msg="Starting kube-apiserver"');
        this.isWarning = false;
    }

    giveUp(): void {
        if (this.timeout !== Infinity) this.daemon.unit.crash("Error: Etcd health-check timed out");
    }

    private warnLater(): void {
        this.daemon.schedule(WARNING_SECONDS, () => {
            if (!this.isWarning) return;
            this.daemon.unit.log(
                'level=warning msg="Failed to check peer URL, retrying" error="context deadline exceeded"',
            );
            this.warnLater();
        });
    }
}
