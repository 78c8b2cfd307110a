/** Reaches the hosts of the cluster's controllers, whether or not the program still lists them. */
import { bestEffort } from "../../basics/best-effort";
import { retrying } from "../../basics/retry";
import { recordedControllers } from "../../decide/identity/recorded-nodes";
import { ownershipMarkerOf } from "../../decide/identity/identity";
import { risksLeakingCredentials } from "../../decide/join/early-copy";
import { addressesOf, haveCommonAddress } from "../../model/addresses";
import { type Member, memberIdToHex } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { containsUnknown, isObject } from "../../model/raw-object";
import type { Run } from "../../run/run";
import type { MemberHost, OpenOptions, Operation } from "../../stages/operation";
import { inputsFromOutputs } from "../../state/outputs";
import { pinnedKeyAt } from "./host-keys";
import { siblingInputs } from "./recorded-controller";
import { hostContextOf, openTarget, probeTarget, shortTimeoutSeconds } from "./target";

/** An unhealthy member is probably dead, and must not hold up its replacement. */
const UNHEALTHY_MEMBER_SECONDS = 5;

type Origin = Pick<Operation, "inputs" | "cluster" | "clusterFacts" | "log">;

/** Returns undefined if the host is unreachable, or does not prove to be this member of this cluster. */
export async function openMemberHost(
    run: Run,
    origin: Origin,
    member: Member,
    { waits = false }: OpenOptions = {},
): Promise<MemberHost | undefined> {
    const { helperController, helperControllerFacts: helper } = origin.cluster;
    const isHelper = member.id === helper.memberId;
    const memberId = memberIdToHex(member.id);
    const stored = run.outputs.findMember(helper.clusterId, memberId);
    const recorded = recordedControllers(origin.clusterFacts, []).find((node) => node.memberId === memberId);
    const host = isHelper ? helper.address : (stored?.host ?? recorded?.host ?? member.peerHosts[0] ?? "");
    const listed = origin.inputs.cluster.controllers.find((controller) => controller.host === host);
    const inferred = stored ? run.removalInputs(stored) : siblingInputs(run, origin.inputs, helper.clusterId, { host });
    const connection = listed?.connection ?? inferred.connection;
    const inputs = { ...inferred, connection, ...(stored === undefined && { dataDir: helper.dataDir }) };
    const isUnverifiable = !isHelper && listed === undefined && stored === undefined && risksLeakingCredentials(inputs);
    const isHealthy = member.health === "healthy";
    if (isUnverifiable || (!isHealthy && run.unresponsiveHosts.has(host))) return undefined;
    const node = { inputs, state: stored ?? { hostKey: pinnedKeyAt(run, host) } };
    const target = isHelper ? helperController : openTarget(node);
    const seconds = isHealthy ? shortTimeoutSeconds(inputs) : UNHEALTHY_MEMBER_SECONDS;
    const probe = (): Promise<HostFacts> => probeTarget(target, node, seconds, "peer");
    const facts = await bestEffort(waits && isHealthy ? retrying(probe, { waits: "always" }) : probe());
    if (facts === undefined || facts.ca.pki !== helper.caFingerprint) return undefined;
    if (!isHelper && !haveCommonAddress(addressesOf(facts), member.peerHosts)) return undefined;
    const owner = ownershipMarkerOf(facts)?.owner;
    const files = run.program.checkedInputs().find((checked) => checked["owner"] === owner)?.["files"];
    return {
        ...hostContextOf(target, inputs, facts),
        log: origin.log,
        previousFiles: stored && inputsFromOutputs(stored).files,
        programFiles: isObject(files) && !containsUnknown(files) ? (files as NodeInputs["files"]) : undefined,
    };
}
