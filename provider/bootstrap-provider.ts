import { isDeepStrictEqual } from "node:util";
import { trackOperation } from "./basics/engine";
import { awaitsMachine, withUnlimitedDials } from "./inputs/machine-defaults";
import type { Problem } from "./inputs/shape";
import type { NodeInputs } from "./model/inputs";
import { type RawObject, objectOrEmpty, isMissing, UNKNOWN } from "./model/raw-object";
import { describeIncompleteVersion } from "./model/versions/k0s-version";
import type { NodeProvider } from "./node-provider";
import type { Run } from "./run/run";
import { migrateInputs } from "./state/migrations";

/** The inputs that `delete` needs in order to roll back an unfinished bootstrap. */
const STORED_INPUTS = ["host", "connection", "role", "dataDir", "kubeletRootDir", "k0s", "timeouts", "owner"];

/** The hidden input in which `check` tells `create` that the hosts may still be booting. */
const AWAITS_MACHINES_INPUT = "__awaitsMachines";

/** Loaded on first use, so that an offline preview does not load SSH. */
const load = {
    check: () => require("./inputs/check") as typeof import("./inputs/check"),
    state: () => require("./state/outputs") as typeof import("./state/outputs"),
    ticket: () => require("./operations/bootstrap/ticket") as typeof import("./operations/bootstrap/ticket"),
};

/**
 * Provider of the resource that permits a stack to create a new cluster. The resource's ID is the "ticket", a random ID
 * that is valid for one bootstrap. Its inputs are those of the first controller.
 *
 * Only `create` issues a ticket, `diff` never replaces the resource and `read` never drops it. A stack therefore gets
 * one ticket, and cannot create a second cluster by accident (safety.md 27).
 */
export const createBootstrapProvider = (run: Run): NodeProvider => ({
    check(olds, { [AWAITS_MACHINES_INPUT]: _, ...news }) {
        const { inputs, failures } = load.check().check("controller", migrateInputs(news), olds);
        const isUnreported = ({ property }: Problem): boolean => !failures.some((other) => other.property === property);
        return Promise.resolve({
            inputs: { ...inputs, ...(awaitsMachine(news) && { [AWAITS_MACHINES_INPUT]: true }) },
            failures: [...failures, ...bootstrapFailures(news).filter(isUnreported)],
        });
    },
    diff: (_id, olds, news) =>
        Promise.resolve({ changes: hasConnectionChanged(olds, news), replaces: [], deleteBeforeReplace: false }),
    async create(inputs) {
        const { id, hostKey } = await trackOperation(() => load.ticket().issueTicket(run, ticketInputs(inputs)));
        const storedInputs = Object.fromEntries(STORED_INPUTS.map((name) => [name, inputs[name]]));
        return { id, outs: load.state().encodeOutputs({ ...storedInputs, hostKey }) };
    },
    read: (id, props) => Promise.resolve({ id, props }),
    // Replace the stored values that may be secret. Pulumi encrypts an output only if the current input of the same
    // name is secret, so an old secret that was carried over could be stored in plain text.
    update: (_id, olds, { connection, k0s }) => Promise.resolve({ outs: { ...olds, connection, k0s } }),
    async delete(id, outs) {
        const hostKey = typeof outs["hostKey"] === "string" ? outs["hostKey"] : undefined;
        await trackOperation(() =>
            load.ticket().revokeTicket(load.check().completeInputs("controller", outs), { id, hostKey }),
        );
    },
});

function ticketInputs(checkedInputs: RawObject): NodeInputs {
    const inputs = load.check().completeInputs("controller", checkedInputs);
    if (checkedInputs[AWAITS_MACHINES_INPUT] !== true) return inputs;
    // The first host has the default limit, so any other limit is explicit.
    const controllers = inputs.cluster.controllers.map((controller) =>
        controller.connection.dialErrorLimit === inputs.connection.dialErrorLimit
            ? withUnlimitedDials(controller)
            : controller,
    );
    return { ...withUnlimitedDials(inputs), cluster: { ...inputs.cluster, controllers } };
}

function hasConnectionChanged(olds: RawObject, news: RawObject): boolean {
    return !isDeepStrictEqual(olds["connection"], news["connection"]);
}

function bootstrapFailures({ k0s, mke }: RawObject): Problem[] {
    const failures: Problem[] = [];
    const { version } = objectOrEmpty(k0s);
    const versionProblem = isMissing(version)
        ? 'is required with bootstrap, for example "v1.37.4+k0s.0"'
        : describeIncompleteVersion(version);
    if (k0s !== UNKNOWN && versionProblem !== undefined)
        failures.push({ property: "k0s.version", reason: versionProblem });
    if (!isMissing(objectOrEmpty(mke)["keyPath"])) {
        const reason =
            "cannot be combined with bootstrap, which creates plain k0s. MKE clusters are installed and upgraded by mkectl";
        failures.push({ property: "mke.keyPath", reason });
    }
    return failures;
}
