import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { analyzeK0sLog } from "../../provider/decide/host/k0s-log";
import { type StartupDiagnosis, diagnoseStartup, type PodEvidence } from "../../provider/decide/host/startup-diagnosis";
import { textFixture } from "../world/support/fixtures";

describe("the cause of a long wait", () => {
    /** Recorded from k0s v1.36.3. */
    const LOG = textFixture("system-pods/worker-without-balancer.txt");
    const lineWith = (text: string): string => `${LOG.split("\n").find((line) => line.includes(text)) ?? ""}\n`;
    const FAILURE = lineWith("Error syncing pod");
    const AGAIN = FAILURE.replaceAll("06:06:48", "06:07:13");
    const LOADING = lineWith("Loading OCI bundle /");
    const LOADED = lineWith("b.tar loaded").replace("06:06:46", "06:07:05");
    const WORKER = { nodeName: "w9", dataDir: "/var/lib/k0s", isWorker: true };

    /** The last of a series of diagnoses, each at a second and with the log as of then. */
    function after(logs: Readonly<Record<number, string>>, pods?: PodEvidence, subject = WORKER): StartupDiagnosis {
        let cause: StartupDiagnosis | undefined;
        for (const [second, log] of Object.entries(logs))
            cause = diagnoseStartup(
                subject,
                { observedAt: Number(second) * 1000, log: analyzeK0sLog(log), pods },
                cause,
            );
        assert.ok(cause !== undefined);
        return cause;
    }
    const status = (reason: string): PodEvidence => ({
        awaited: [{ name: "kube-proxy-x", fault: { pod: "kube-proxy-x", reason, message: "" } }],
        ready: ["nllb-w9"],
    });

    it("is a worker's missing balancer image, without the errors that follow from it", () => {
        const { summary, details, advice = "" } = after({ 4: LOG });
        assert.equal(
            summary,
            'pod nllb-w9: ErrImageNeverPull: Container image "quay.io/k0sproject/traefik:v3.7.6-k0s.0" is not present with pull policy of Never',
        );
        assert.deepEqual(details, []);
        assert.match(advice, /node-local load balancer.* \/var\/lib\/k0s\/images .*nodeLocalLoadBalancing/);
    });

    it("is a controller's etcd only until k0s starts the API server", () => {
        const controller = { ...WORKER, isWorker: false };
        const warning = 'level=warning msg="Failed to check peer URL, retrying" error="context deadline exceeded"\n';
        const { summary, isPermanent } = after({ 20: warning, 600: warning + warning }, undefined, controller);
        assert.deepEqual([summary, isPermanent], ["its etcd does not serve requests", false]);
        const started = `${warning}level=info msg="Starting kube-apiserver"\n`;
        assert.equal(after({ 20: warning, 40: started }, undefined, controller).summary, undefined);
    });

    it("is permanent once the kubelet fails again after the grace period", () => {
        assert.equal(after({ 4: LOG, 20: LOG + AGAIN }).isPermanent, true);
        assert.equal(after({ 4: LOG, 8: LOG + AGAIN }).isPermanent, false);
    });

    it("is not permanent if the fault is only an old line of the log", () => {
        assert.equal(after({ 4: LOG, 60: LOG }).isPermanent, false);
    });

    it("is kept after its line has scrolled away, until the pod is no longer awaited", () => {
        const { summary } = after({ 4: LOG });
        assert.equal(after({ 4: LOG, 60: "" }).summary, summary);
        const evidence = { observedAt: 60_000, log: analyzeK0sLog(""), pods: { awaited: [], ready: ["nllb-w9"] } };
        assert.equal(diagnoseStartup(WORKER, evidence, after({ 4: LOG })).summary, undefined);
    });

    it("is not permanent during an import, even after its first line has scrolled away", () => {
        const { isPermanent, summary } = after({ 4: LOADING + FAILURE, 8: FAILURE + AGAIN, 60: AGAIN });
        assert.deepEqual([isPermanent, summary], [false, "k0s is importing /var/lib/k0s/images/b.tar"]);
    });

    it("is the unreachable balancer, not an import whose end may have scrolled past unseen", () => {
        const refused = lineWith("connection refused");
        assert.equal(
            after({ 4: LOADING, 20: refused }).summary,
            "k0s may still be importing /var/lib/k0s/images/b.tar",
        );
        const { summary, advice = "", isPermanent } = after({ 4: LOADING, 20: refused, 80: refused });
        assert.equal(
            summary,
            "the kubelet cannot reach the API through its node-local load balancer at 127.0.0.1:7443",
        );
        assert.match(advice, /\/var\/log\/pods\/kube-system_nllb-w9_/);
        assert.equal(isPermanent, false);
    });

    it("gets a new grace period after an import", () => {
        assert.equal(after({ 4: LOG, 20: LOG + LOADED + AGAIN }).isPermanent, false);
        assert.equal(after({ 4: LOG, 20: LOG + LOADED }).summary, undefined);
    });

    it("includes a bundle that could not be imported", () => {
        const failed = 'time="x" level=error msg="Failed to load OCI bundle /b.tar" error="unexpected EOF"\n';
        assert.deepEqual(after({ 4: failed + FAILURE }).details, [
            "k0s: Failed to load OCI bundle /b.tar: unexpected EOF",
        ]);
    });

    it("is permanent for an absent or misnamed image in a pod's status, but not for a failed pull or a crash", () => {
        const reasons = ["ErrImageNeverPull", "InvalidImageName", "ImagePullBackOff", "CrashLoopBackOff"];
        const permanent = reasons.map((reason) => after({ 4: "", 34: "" }, status(reason)).isPermanent);
        assert.deepEqual(permanent, [true, true, false, false]);
        assert.equal(after({ 4: "", 24: "" }, status("ErrImageNeverPull")).isPermanent, false);
    });

    it("has advice that fits the fault", () => {
        assert.match(after({ 4: "" }, status("ImagePullBackOff")).advice ?? "", /^The host cannot pull .*registry/);
        assert.match(after({ 4: "" }, status("CrashLoopBackOff")).advice ?? "", /pods\/kube-system_kube-proxy-x_/);
    });

    it("never fails a wait because of a pod that the wait does not need", () => {
        const logs = { 4: LOG, 60: LOG + AGAIN };
        assert.equal(after(logs, undefined, { ...WORKER, isWorker: false }).isPermanent, false);
        assert.equal(after(logs, { awaited: [], ready: [] }).isPermanent, false);
    });

    it("falls back to the last distinct errors of k0s and the kubelet", () => {
        const { summary, details } = after({ 4: LOG.replace(FAILURE, "") });
        assert.equal(summary, undefined);
        assert.equal(details.length, 2);
        assert.match(details.join("\n"), /Failed to watch worker profiles: Get .*refused\nkubelet: "Eviction manager/);
    });
});
