/** A gRPC client that calls Pulumi's dynamic-provider process the way the engine does. */
import { once } from "node:events";
import { createInterface } from "node:readline";
import { credentials, type Metadata, type ServiceError } from "@grpc/grpc-js";
import { Struct } from "google-protobuf/google/protobuf/struct_pb";
import { ResourceProviderClient } from "@pulumi/pulumi/proto/provider_grpc_pb";
import * as messages from "@pulumi/pulumi/proto/provider_pb";
import { Status } from "@pulumi/pulumi/proto/status_pb";
import { root } from "./root";
import { ServerProcess } from "./server-process";

export type Properties = Record<string, unknown>;

/** The error of a failed call. `initFailure` is the state that Pulumi stores if `create` or `update` failed partway. */
export class CallError extends Error {
    constructor(
        message: string,
        readonly initFailure: ReturnType<typeof initFailureOf>,
    ) {
        super(message);
    }
}

/** A running dynamic-provider process and the connection to it. */
export class DynamicProvider extends ServerProcess {
    /** The lines that the process printed after its port number. */
    readonly output: string[] = [];
    private client!: ResourceProviderClient;

    /**
     * Starts the process in `folder`, the directory from which the serialized provider resolves `require`. The provider
     * exits when `engineAddress` becomes unreachable. By default, the provider monitors no engine.
     */
    static async start(folder: string = root, engineAddress = "none"): Promise<DynamicProvider> {
        const script = require.resolve("@pulumi/pulumi/cmd/dynamic-provider");
        // Tests time their interruptions by the debug lines that mark the start of each stage.
        const env = { ...process.env, PULUMI_MKE_LOG: "debug" };
        const provider = new DynamicProvider(process.execPath, [script, engineAddress], { cwd: folder, env });
        await provider.connect();
        return provider;
    }

    private async connect(): Promise<void> {
        const lines = createInterface({ input: this.child.stdout });
        const [port] = (await once(lines, "line")) as [string];
        this.client = new ResourceProviderClient(`127.0.0.1:${port}`, credentials.createInsecure());
        lines.on("line", (line) => this.output.push(line));
        this.child.stderr.on("data", (data) => this.output.push(String(data)));
        const request = new messages.ConfigureRequest().setArgs(toStruct({}));
        await call((done) => this.client.configure(request, done));
    }

    async check(olds: Properties, news: Properties): Promise<{ inputs: Properties; failures: [string, string][] }> {
        const request = new messages.CheckRequest().setOlds(toStruct(olds)).setNews(toStruct(news));
        const response = await call<messages.CheckResponse>((done) => this.client.check(request, done));
        return {
            inputs: fromStruct(response.getInputs()),
            failures: response.getFailuresList().map((failure) => [failure.getProperty(), failure.getReason()]),
        };
    }

    async diff(olds: Properties, news: Properties) {
        const request = new messages.DiffRequest().setId("id").setOlds(toStruct(olds)).setNews(toStruct(news));
        const response = await call<messages.DiffResponse>((done) => this.client.diff(request, done));
        const { DIFF_NONE, DIFF_SOME, DIFF_UNKNOWN } = messages.DiffResponse.DiffChanges;
        const changeNames = { [DIFF_NONE]: "none", [DIFF_SOME]: "some", [DIFF_UNKNOWN]: "unknown" };
        return {
            changes: changeNames[response.getChanges()],
            replaces: response.getReplacesList(),
            deleteFirst: response.getDeletebeforereplace(),
        };
    }

    async create(inputs: Properties) {
        const request = new messages.CreateRequest().setProperties(toStruct(inputs));
        return resourceOf(await call<messages.CreateResponse>((done) => this.client.create(request, done)));
    }

    async read(id: string, properties: Properties) {
        const request = new messages.ReadRequest().setId(id).setProperties(toStruct(properties));
        return resourceOf(await call<messages.ReadResponse>((done) => this.client.read(request, done)));
    }

    async update(id: string, olds: Properties, news: Properties): Promise<Properties> {
        const request = new messages.UpdateRequest().setId(id).setOlds(toStruct(olds)).setNews(toStruct(news));
        const response = await call<messages.UpdateResponse>((done) => this.client.update(request, done));
        return fromStruct(response.getProperties());
    }

    async delete(id: string, properties: Properties): Promise<void> {
        const request = new messages.DeleteRequest().setId(id).setProperties(toStruct(properties));
        await call((done) => this.client.delete(request, done));
    }

    /** Kills the process with SIGKILL. Calls in progress fail. */
    async kill(): Promise<void> {
        this.child.kill("SIGKILL");
        await this.exited();
    }

    override async stop(): Promise<void> {
        this.client.close();
        await super.stop();
    }
}

/** Turns a gRPC call with a callback into a promise. */
function call<T>(send: (done: (error: ServiceError | null, response: T) => void) => unknown): Promise<T> {
    return new Promise((resolve, reject) => {
        send((error, response) => {
            if (error === null) resolve(response);
            else reject(new CallError(error.details, initFailureOf(error.metadata)));
        });
    });
}

function initFailureOf(metadata: Metadata) {
    const [bytes] = metadata.get("grpc-status-details-bin");
    const [detail] = bytes instanceof Buffer ? Status.deserializeBinary(bytes).getDetailsList() : [];
    if (detail === undefined) return undefined;
    const failure = messages.ErrorResourceInitFailed.deserializeBinary(detail.getValue_asU8());
    return { ...resourceOf(failure), reasons: failure.getReasonsList() };
}

function resourceOf(message: Pick<messages.CreateResponse, "getId" | "getProperties">) {
    return { id: message.getId(), properties: fromStruct(message.getProperties()) };
}

function toStruct(properties: Properties): Struct {
    return Struct.fromJavaScript(properties as Parameters<typeof Struct.fromJavaScript>[0]);
}

function fromStruct(properties: Struct | undefined): Properties {
    return properties?.toJavaScript() ?? {};
}
