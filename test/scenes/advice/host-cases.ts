import { parseKey } from "../../world/sim/servers/ssh-server";
import { moveToOtherCluster } from "../../world/engine/manual-changes";
import type { AdviceCase, Operator } from "./operator";

const AUDIT_POLICY = "/etc/k0s/audit-policy.yaml";

/** Refusals about the machine of a resource. */
export const HOST_CASES: readonly AdviceCase[] = [
    {
        topic: "foreign-cluster",
        title: "runbook",
        async play(operator, sim) {
            moveToOtherCluster(operator.declare("w1"), sim);
            await operator.expectRefusal();
            operator.followRunbook("w1", /./);
        },
    },
    {
        topic: "other-machine",
        title: "generating a new machine ID",
        async play(operator, sim) {
            operator.declare("w1").machineId = sim.getHost("c1").machineId;
            await operator.expectRefusal();
            operator.runAdvised("w1", /`(rm [^`]+)`/);
        },
    },
    {
        topic: "other-owner",
        title: "taking over the node of another stack",
        running: ["w1"],
        async play(operator) {
            await operator.adopt("w1", { owner: "organization/project/other/w1" });
            operator.stack.state.delete("w1");
            operator.program.set("w1", {});
            await operator.expectRefusal();
            operator.setAdvisedInput("w1", /`(adopt: "\w+")`/);
        },
    },
    {
        topic: "wrong-role",
        title: "correcting the role",
        running: ["c2"],
        async play(operator) {
            operator.declare("c2", { role: "controller" });
            await operator.expectRefusal();
            operator.setAdvisedInput("c2", /use (role: "\S+")/);
        },
    },
    {
        topic: "name-taken",
        title: "adopting under the registered name",
        running: ["w1"],
        async play(operator) {
            operator.declare("w1", { nodeName: "other" });
            await operator.expectRefusal();
            operator.setAdvisedInput("w1", /nodeName: "\w+"/);
        },
    },
    {
        topic: "name-taken",
        title: "runbook, for the name of a machine that is gone",
        running: ["c2", "c3"],
        async play(operator, sim) {
            sim.getHost("c3").powerOff();
            operator.unmanaged.delete("c3");
            operator.declare("c4").hostName = "c3";
            await operator.expectRefusal();
            operator.followRunbook("c3", /./);
        },
    },
    {
        topic: "living-node",
        title: "pinning the new host key",
        running: ["w1"],
        async play(operator, sim) {
            const host = await operator.adopt("w1");
            host.hostKey = sim.getHost("w2").hostKey;
            await operator.expectRefusal();
            const input = operator.quote(/set `connection\.(\w+)`/);
            const key = parseKey(host.hostKey);
            const publicKey = `${key.type} ${key.getPublicSSH().toString("base64")}`;
            operator.declare("w1", { connection: { ...sim.connectionArgs("w1"), [input]: publicKey } });
        },
    },
    {
        topic: "renamed-machine",
        title: "restoring the host name",
        running: ["w1"],
        async play(operator) {
            await refuseRenamed(operator);
            operator.runAdvised("w1", /`(hostnamectl [^`]+)`/, /`(systemctl [^`]+)`/);
        },
    },
    {
        topic: "renamed-machine",
        title: "replacing the node",
        running: ["w1"],
        async play(operator) {
            await refuseRenamed(operator);
            await replaceAsAdvised(operator);
        },
    },
    {
        topic: "renamed-machine",
        title: "replacing the node before k0s has restarted",
        running: ["w1"],
        async play(operator) {
            const host = await operator.adopt("w1");
            host.hostName = "gitea-7";
            const installFlags = ["--debug"];
            operator.declare("w1", { installFlags });
            await operator.expectRefusal();
            await replaceAsAdvised(operator);
            operator.declare("w1", { installFlags });
        },
    },
    {
        topic: "directories",
        title: "correcting dataDir",
        running: ["w1"],
        async play(operator) {
            operator.declare("w1", { dataDir: "/data/k0s" });
            await operator.expectRefusal();
            operator.setAdvisedInput("w1", /dataDir: "[^"]+"/);
        },
    },
    {
        topic: "directories",
        title: "runbook, for foreign files",
        async play(operator) {
            operator.declare("w1").files.write("/var/lib/k0s/customers.db", "data");
            await operator.expectRefusal();
            operator.followRunbook("w1", /files of others/);
        },
    },
    {
        topic: "configuration-files",
        title: "runbook, for a leftover file",
        config: { spec: { api: { extraArgs: { "audit-policy-file": AUDIT_POLICY } } } },
        async play(operator, sim) {
            sim.getHost("c1").files.write(AUDIT_POLICY, "kind: Policy\n");
            operator.declare("c2").files.write(AUDIT_POLICY, "kind: Leftover\n");
            await operator.expectRefusal();
            operator.followRunbook("c2", /a leftover/);
        },
    },
    {
        topic: "k0s-settings",
        title: "providing the missing file",
        async play(operator) {
            const host = await operator.adopt("c1");
            operator.declare("c1", {
                k0sConfig: { spec: { api: { extraArgs: { "audit-policy-file": AUDIT_POLICY } } } },
            });
            await operator.expectRefusal();
            host.files.write(operator.quote(/\/etc\/\S+policy\.yaml/), "kind: Policy\n");
        },
    },
];

async function refuseRenamed(operator: Operator): Promise<void> {
    const host = await operator.adopt("w1");
    host.hostName = "renamed";
    host.killK0s();
    await operator.expectRefusal();
}

/** w1 has no `triggers`, so it first gets only those. The next `up` replaces it. */
async function replaceAsAdvised(operator: Operator): Promise<void> {
    operator.program.set("w1", { [operator.quote(/no `(\w+)`, first add only those/)]: [0] });
    await operator.refresh();
    await operator.up();
    operator.declare("w1", { [operator.quote(/change `(\w+)`/)]: [1] });
}
