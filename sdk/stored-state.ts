/**
 * The stack's state, as a program sees it. The engine supplies it, because an inline program does not have the CLI's
 * environment, and because `pulumi stack export` leaves kubeconfigs encrypted. It has no inputs and no pending deletes.
 */
import { promisify } from "node:util";
import { messageOf } from "../provider/basics/errors";
import { formatMessage } from "../provider/basics/message";
import { isKubernetesProvider } from "../provider/model/program/kubernetes-providers";
import { isNodeUrn, stackOfOwner } from "../provider/model/program/owner";
import { type StoredResource, toStoredResource } from "../provider/model/program/stack-state";
import { isList, isObject, objectAt, objectOrEmpty } from "../provider/model/raw-object";
import { buildOwnerId } from "./owner";
import { oncePerRun } from "./program-run";
import { loadSdkModule, sdk, sdkRequire } from "./program-sdk";
import { warn } from "./warn";

/** The nodes, the Kubernetes providers and the stack itself. Empty, with a warning, if the state cannot be read. */
export const readStoredState = oncePerRun(async (): Promise<readonly StoredResource[]> => {
    try {
        return Object.entries(objectAt(await requestOutputs(), "outputs")).flatMap(([urn, resource]) => {
            const { type, outputs } = objectOrEmpty(resource);
            const isNeeded = isNodeUrn(urn) || isKubernetesProvider(urn) || type === "pulumi:pulumi:Stack";
            return isNeeded ? toStoredResource({ urn, custom: true, outputs: withoutSecretMarks(outputs) }) : [];
        });
    } catch (error) {
        const what = "the stack's state cannot be read, so only `clusterIdentifier` protects a Kubernetes provider";
        await warn(formatMessage({ what, evidence: messageOf(error) }));
        return [];
    }
});

/** The SDK's `invoke` would construct every resource that a stored output refers to, and fail for undeclared ones. */
async function requestOutputs(): Promise<unknown> {
    const { ResourceInvokeRequest } = loadSdkModule("proto/resource_pb") as {
        ResourceInvokeRequest: new () => Request;
    };
    const { Struct } = sdkRequire()("google-protobuf/google/protobuf/struct_pb") as {
        Struct: { fromJavaScript(value: object): object };
    };
    const request = new ResourceInvokeRequest()
        .setTok("pulumi:pulumi:readStackResourceOutputs")
        .setArgs(Struct.fromJavaScript({ stackName: stackOfOwner(buildOwnerId("", undefined)) }));
    const monitor = sdk.runtime.getMonitor() as unknown as Monitor;
    const response = await promisify(monitor.invoke.bind(monitor))(request);
    return response.getReturn()?.toJavaScript();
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

function withoutSecretMarks(value: unknown): unknown {
    if (isList(value)) return value.map(withoutSecretMarks);
    if (!isObject(value)) return value;
    if (sdk.runtime.isRpcSecret(value)) return withoutSecretMarks(value["value"]);
    return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, withoutSecretMarks(field)]));
}
