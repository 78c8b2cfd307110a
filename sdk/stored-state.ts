/**
 * The stack's state, as a program sees it. The engine supplies it, because an inline program does not have the CLI's
 * environment, and because `pulumi stack export` leaves kubeconfigs encrypted. It has no inputs and no pending deletes.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { reportedElsewhere } from "../provider/basics/best-effort";
import { messageOf } from "../provider/basics/errors";
import { formatMessage } from "../provider/basics/message";
import { stackOfOwner } from "../provider/model/program/owner";
import { type StoredResource, toStoredResource } from "../provider/model/program/stack-state";
import { isList, isObject, objectAt, objectOrEmpty, type RawObject } from "../provider/model/raw-object";
import { buildOwnerId } from "./owner";
import { oncePerRun } from "./program-run";
import { loadSdkModule, sdk, sdkRequire } from "./program-sdk";
import { warn } from "./warn";

const RETRY_PAUSES_MS = [50, 200, 500, 2000];
/** Every DIY backend reports this name. Those with the older layout reject a qualified stack name. */
const DIY_ORGANIZATION = "organization";

/** The state as it was when the run first asked. */
export const requireStoredState = oncePerRun(() => requestStoredState());

/** Empty, with a warning, if the state cannot be read. */
export const readStoredState = oncePerRun(() =>
    requireStoredState().catch(async (error: unknown) => {
        const what = "the stack's state cannot be read, so this run may not protect Kubernetes providers";
        await warn(formatMessage({ what, evidence: messageOf(error) }));
        return [];
    }),
);

/** The state as it is now. A read can fail while the engine writes a checkpoint, so it is repeated. */
export async function requestStoredState(): Promise<readonly StoredResource[]> {
    for (const pause of RETRY_PAUSES_MS) {
        // The last attempt reports an error that lasts.
        const resources = await reportedElsewhere(requestOnce());
        if (resources !== undefined) return resources;
        await sleep(pause, undefined);
    }
    return requestOnce();
}

async function requestOnce(): Promise<readonly StoredResource[]> {
    const isDiy = sdk.getOrganization() === DIY_ORGANIZATION;
    const stackName = isDiy ? sdk.getStack() : stackOfOwner(buildOwnerId("", undefined));
    const resources = objectAt(await invokeEngine("readStackResourceOutputs", { stackName }), "outputs");
    return Object.entries(resources).map(([urn, resource]) =>
        toStoredResource({ urn, custom: true, outputs: objectOrEmpty(resource)["outputs"] }),
    );
}

/** The `id` and `state` of a resource that any process has registered or read in this run, or else undefined. */
export async function findResource(urn: string): Promise<RawObject | undefined> {
    return invokeEngine("getResource", { urn }).catch((error: unknown) => {
        if (messageOf(error).includes(`unknown resource ${urn}`)) return undefined;
        throw error;
    });
}

/** The SDK's `invoke` would construct every resource that a stored output refers to, and fail for undeclared ones. */
async function invokeEngine(name: string, args: object): Promise<RawObject> {
    const { ResourceInvokeRequest } = loadSdkModule("proto/resource_pb") as {
        ResourceInvokeRequest: new () => Request;
    };
    const { Struct } = sdkRequire()("google-protobuf/google/protobuf/struct_pb") as {
        Struct: { fromJavaScript(value: object): object };
    };
    const request = new ResourceInvokeRequest().setTok(`pulumi:pulumi:${name}`).setArgs(Struct.fromJavaScript(args));
    const monitor = sdk.runtime.getMonitor() as unknown as Monitor;
    const response = await promisify(monitor.invoke.bind(monitor))(request);
    return objectOrEmpty(withoutSecretMarks(response.getReturn()?.toJavaScript()));
}

interface Request {
    setTok(token: string): this;
    setArgs(args: object): this;
}

interface Monitor {
    invoke(request: Request, done: (error: Error | null, response: InvokeResponse) => void): void;
}

interface InvokeResponse {
    getReturn(): { toJavaScript(): unknown } | undefined;
}

export function withoutSecretMarks(value: unknown): unknown {
    if (isList(value)) return value.map(withoutSecretMarks);
    if (!isObject(value)) return value;
    if (sdk.runtime.isRpcSecret(value)) return withoutSecretMarks(value["value"]);
    return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, withoutSecretMarks(field)]));
}
