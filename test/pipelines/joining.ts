import { cluster, controlNode, etcdMember, member, node } from "../decide/build";
import { memberListEntry } from "../world/support/fake-etcd";
import {
    fakeTargetServers,
    type OperationFixture,
    type OperationFixtureOptions,
    buildOperation,
} from "../world/support/fake-operation";

/** A blank c3 beside c1 and c2; it becomes a member and a Node as soon as its service starts. */
export function joining(options: OperationFixtureOptions = {}): OperationFixture {
    const world: OperationFixture = buildOperation({
        cluster: cluster({}, ["c1", "c2"]),
        ...options,
        target: {
            service: async (action) => {
                if (action === "start") appear(world);
            },
            ...options.target,
        },
    });
    fakeTargetServers(world);
    return world;
}

function appear({ etcd, kube }: OperationFixture): void {
    etcd.members = [...etcd.members.filter(({ name }) => name !== "c3" && name !== ""), memberListEntry(member("c3"))];
    kube.etcdMembers = [...kube.etcdMembers, etcdMember("c3")];
    kube.controlNodes = [...kube.controlNodes, controlNode("c3")];
    kube.nodes = [...kube.nodes, node("c3")];
}
