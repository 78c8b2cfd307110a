import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, afterEach, before, beforeEach, it } from "mocha";
import { SshPool } from "../../../provider/adapters/ssh/endpoint";
import { Deadline } from "../../../provider/basics/deadline";
import type { Connection } from "../../../provider/model/inputs";
import { skipWithout } from "../../world/support/prerequisites";
import { TestSshConfig } from "../../world/support/ssh-config";
import { describeWithBothClients } from "../../world/support/ssh-clients";
import { FaultyProxy, SSHD_PREREQUISITES, TestSshd } from "../../world/support/sshd";
import { HOST, soon } from "../host/over-sshd";

/** A rejected login must never make the host count as dead (safety.md 25). */
const REJECTED = { kind: "no-access", message: /authentication failed for user root/ };

describeWithBothClients("a key that sshd does not accept yet @long", (client) => {
    let files: TestSshConfig;
    let sshd: TestSshd;
    let link: FaultyProxy;
    let pool: SshPool;
    let stop = (): void => undefined;

    before(async function () {
        skipWithout(this, ...SSHD_PREREQUISITES);
        files = new TestSshConfig();
        sshd = await TestSshd.start({ client, config: [`AuthorizedKeysFile ${files.path("authorized")}`] });
        stop = () => {
            sshd.stop();
            files.remove();
        };
    });
    after(() => stop());
    beforeEach(async () => {
        files.file("authorized", "");
        link = await FaultyProxy.to(sshd.port);
        pool = new SshPool();
    });
    afterEach(() => {
        pool.closeAll();
        link.close();
    });

    function installKey(): void {
        const publicKey = execFileSync("ssh-keygen", ["-y", "-f", files.file("key", sshd.key())], { encoding: "utf8" });
        files.file("authorized", publicKey);
    }

    function logIn(deadline: Deadline, changes: Partial<Connection> = {}, pinned?: string): Promise<string> {
        const connection = sshd.connection({ port: link.port, dialErrorLimit: -1, ...changes });
        return pool.endpoint(HOST, connection, pinned).user(deadline);
    }

    /** Fails the connection as soon as a retry is announced. */
    const withoutRetry = (): Deadline => soon().withListener(() => assert.fail("the login is retried"));

    it("is retried at first contact with dialErrorLimit -1", async () => {
        assert.equal(await logIn(soon().withListener(installKey)), "root");
        assert.equal(link.totalConnections, 2);
    });

    it("is retried for an operation that shares the attempt of one with less time", async () => {
        const brief = logIn(Deadline.afterSeconds(5));
        const patient = logIn(soon());
        await assert.rejects(brief, { name: "ConnectionError" });
        installKey();
        assert.equal(await patient, "root");
    });

    it("is reported as a rejected login to an operation that runs out of time meanwhile", async () => {
        let patient: Promise<string> | undefined;
        await new Promise((resolve, reject) => void (patient = logIn(soon().withListener(resolve))).catch(reject));
        await assert.rejects(logIn(Deadline.after(1)), REJECTED);
        installKey();
        await patient;
    });

    it("is not retried with another dialErrorLimit", () =>
        assert.rejects(logIn(withoutRetry(), { dialErrorLimit: 10 }), REJECTED));

    it("is not retried together with a password", () =>
        assert.rejects(logIn(withoutRetry(), { password: "wrong" }), REJECTED));

    it("is not retried on a host whose key is pinned in state", () =>
        assert.rejects(logIn(withoutRetry(), {}, sshd.hostKeyFingerprint("ed25519")), REJECTED));

    it("is not retried on a host that has accepted it before", async () => {
        installKey();
        await logIn(soon());
        pool.closeAll();
        files.file("authorized", "");
        await assert.rejects(logIn(withoutRetry()), REJECTED);
    });
});
