/** Gathers the facts for `planRestore`. Changes nothing. */
import { posix } from "node:path";
import type { Archive } from "../adapters/backup/archive";
import { connectEtcd } from "../adapters/etcd/client";
import type { HostView } from "../adapters/host";
import { machineOf } from "../adapters/host/machine";
import { apiPortOf } from "../adapters/k0s/api-address";
import { PORTS } from "../adapters/k0s/paths";
import { Deadline } from "../basics/deadline";
import { defined } from "../basics/defined";
import { ConnectionError, MkeError, reasonOf, TimeoutError } from "../basics/errors";
import { Queue } from "../basics/queue";
import { hostOf } from "../cluster/cluster-view";
import type { OpenHost } from "../cluster/shared-controller";
import { runningDirectories } from "../decide/host/directories";
import { inputsOnHost, withDirectories, withInstallPath } from "../decide/host/layout";
import { isProbed, lostControllers, type RestoreSituation, type SurveyedNode } from "../decide/plans/plan-restore";
import { addressesOf, isSameMachine } from "../model/addresses";
import type { HostFacts } from "../model/host";
import type { NodeInputs } from "../model/inputs";
import { CLAIMS_DIRECTORY } from "../model/restore";
import { commandDeadline } from "../stages/timing";
import type { ListedHost, RestoreHosts } from "./hosts";

const PARALLEL_HOSTS = 64;
const PROBE_SECONDS = 20;
/** Longer than an election and etcd's own request timeout. */
const QUORUM_MILLISECONDS = 10_000;

export async function survey(
    hosts: RestoreHosts,
    archive: Archive,
    openHost: OpenHost,
): Promise<Pick<RestoreSituation, "backup" | "target" | "others" | "listening">> {
    const backup = archive.facts;
    const queue = new Queue(PARALLEL_HOSTS);
    const inspect = (listed: ListedHost): Promise<SurveyedNode> =>
        queue.run(() => surveyHost(listed, backup.clusterId, openHost));
    const [target, listed] = await Promise.all([inspect(hosts.target), Promise.all(hosts.others.map(inspect))]);
    if (!isProbed(target)) {
        const advice = "Check --on, and the host's credentials in the file.";
        throw new ConnectionError({
            stage: "probing the host",
            host: target.inputs.host,
            what: target.failure ?? "",
            advice,
        });
    }
    // The file may list the target under another address.
    const others = listed.filter(
        ({ host }) => host?.machineId !== target.host.machineId || !isSameMachine(host, target.host),
    );
    const view = openHost(target.inputs.host, target.inputs.connection);
    const listens = async (address: string): Promise<string[]> => {
        const ports = [PORTS.etcdPeer, apiPortOf(archive.config)];
        const results = await Promise.all(ports.map((port) => view.reach(address, port, commandDeadline())));
        return results.includes("open") ? [address] : [];
    };
    const listening = await Promise.all(lostControllers({ backup, target, others }).flat().map(listens));
    return { backup, target, others, listening: listening.flat() };
}

async function surveyHost(
    { inputs, addresses }: ListedHost,
    clusterId: string,
    openHost: OpenHost,
): Promise<SurveyedNode> {
    const view = openHost(inputs.host, inputs.connection);
    let host: HostFacts;
    try {
        host = await probe(view, inputs);
    } catch (error) {
        if (!(error instanceof ConnectionError || error instanceof TimeoutError)) throw error;
        return { inputs, addresses, host: undefined, failure: reasonOf(error), hasQuorum: false, knows: [] };
    }
    const [claims, { hasQuorum, members }] = await Promise.all([
        view.onMachine(machineOf(host)).material.list(`${CLAIMS_DIRECTORY}/${clusterId}`, commandDeadline()),
        askEtcd(view, host),
    ]);
    return {
        inputs: inputsOnHost(inputs, host),
        addresses: [...new Set([...addresses, ...addressesOf(host)])],
        host,
        hasQuorum,
        knows: [...members, ...claims.map((path) => posix.basename(path)).filter((name) => !name.startsWith("."))],
    };
}

/** Probes again if the host's service uses other directories than the inputs. */
async function probe(view: HostView, inputs: NodeInputs): Promise<HostFacts> {
    const at = ({ dataDir, kubeletRootDir, k0s }: NodeInputs): Promise<HostFacts> =>
        view.probe(
            { dataDir, k0sPath: k0s.installPath, ...defined({ kubeletRootDir }) },
            Deadline.afterSeconds(PROBE_SECONDS),
        );
    const first = await at(inputs);
    const found = withInstallPath(withDirectories(inputs, runningDirectories(first)), first);
    const isSame =
        found.dataDir === inputs.dataDir && found.kubeletRootDir === inputs.kubeletRootDir && found.k0s === inputs.k0s;
    return isSame ? first : at(found);
}

async function askEtcd(view: HostView, { data }: HostFacts): Promise<{ hasQuorum: boolean; members: string[] }> {
    const found = { hasQuorum: false, members: [] as string[] };
    if (!data.pki) return found;
    try {
        const etcd = await connectEtcd(view, data.dir, commandDeadline(), { timeout: QUORUM_MILLISECONDS });
        try {
            const { members } = await etcd.members({ linearizable: false });
            found.members = members.flatMap(({ peerUrls }) => peerUrls.map(hostOf));
            await etcd.members();
            found.hasQuorum = true;
        } finally {
            etcd.close();
        }
    } catch (error) {
        if (!(error instanceof MkeError)) throw error;
    }
    return found;
}
