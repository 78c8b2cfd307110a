import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { planAdd } from "../../../provider/decide/plans/plan";
import type { MemberHealth } from "../../../provider/model/cluster";
import type { HostFacts } from "../../../provider/model/host";
import { cluster, controllerHost, memberId } from "../build";
import { controller, refused } from "../situations";

describe("a stopped controller at another address than its etcd member", () => {
    const NEW = "10.9.9.9";

    function refusalWith(health: MemberHealth): string {
        const [before, facts] = [controllerHost("c3"), cluster()];
        const etcdIds = { memberId: memberId("c3"), clusterId: facts.helperController.etcdClusterId };
        const host: HostFacts = {
            ...before,
            address: NEW,
            addresses: [NEW],
            status: { state: "unresponsive", reason: "no socket" },
            data: { ...before.data, etcdIds },
        };
        const members = facts.members.map((one) => (one.id === etcdIds.memberId ? { ...one, health } : one));
        const { what, advice } = refused(
            planAdd(controller({ host, peerAddress: NEW, cluster: { ...facts, members } })),
        );
        return `${what}\n${advice}`;
    }

    it("is refused with its former address and both remedies", () => {
        const former = controllerHost("c3").address;
        const expected = `etcd expects it at ${former}\nGive the machine ${former} again[^]*UNREACHABLE=${former} pulumi up`;
        assert.match(refusalWith("unhealthy"), new RegExp(expected));
    });

    it("is not called moved while the member is healthy, because it is a copy", () => {
        assert.doesNotMatch(refusalWith("healthy"), /address has changed/);
    });
});
