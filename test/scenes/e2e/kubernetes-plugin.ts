/** A stand-in for the plugin of `@pulumi/kubernetes`. It stores nothing, and decides its replacement as version 4.32 does. */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { isDeepStrictEqual, promisify } from "node:util";
import * as grpc from "@grpc/grpc-js";
import { parse } from "yaml";
import { objectOrEmpty, type RawObject, UNKNOWN } from "../../../provider/model/raw-object";

interface Struct {
    toJavaScript(): RawObject;
}

type Request = Record<"getOlds" | "getNews" | "getProperties", () => Struct> & { getUrn(): string };
type Message = Record<string, (value: unknown) => void>;

const load = createRequire(require.resolve("@pulumi/pulumi"));

/** Builds a message of the SDK's protocol. Each key is the name of a setter. */
function message(module: string, type: string, setters: RawObject = {}): Message {
    const types = load(module) as Record<string, new () => Message>;
    const result = new (types[type] as new () => Message)();
    for (const [setter, value] of Object.entries(setters)) result[setter]?.(value);
    return result;
}

const response = (type: string, setters?: RawObject): Message => message("./proto/provider_pb", type, setters);
const empty = (): Message => message("google-protobuf/google/protobuf/empty_pb", "Empty");

function isReplaced(olds: RawObject, news: RawObject): boolean {
    const [before, after] = [olds["clusterIdentifier"], news["clusterIdentifier"]];
    if (before !== undefined && after !== undefined) return before !== after;
    return news["kubeconfig"] === UNKNOWN || !isDeepStrictEqual(clusterEntryOf(olds), clusterEntryOf(news));
}

function clusterEntryOf({ kubeconfig }: RawObject): unknown {
    return objectOrEmpty(parse(String(objectOrEmpty(kubeconfig)["value"] ?? kubeconfig)))["clusters"];
}

export class KubernetesPlugin {
    /** Each create and delete of an object, such as `create data`. */
    readonly calls: string[] = [];
    private readonly server = new grpc.Server();

    private constructor(private readonly folder: string) {}

    static async start(): Promise<KubernetesPlugin> {
        const plugin = new KubernetesPlugin(await mkdtemp(join(tmpdir(), "kubernetes-plugin-")));
        await plugin.serve();
        return plugin;
    }

    /** Lets an engine find the plugin. */
    get env(): Record<string, string> {
        return { PATH: `${this.folder}${delimiter}${process.env["PATH"] ?? ""}` };
    }

    async close(): Promise<void> {
        this.server.forceShutdown();
        await rm(this.folder, { recursive: true });
    }

    private async serve(): Promise<void> {
        const record = (verb: string, request: Request): number =>
            this.calls.push(`${verb} ${request.getUrn().split("::").at(-1) ?? ""}`);
        const echo = (request: Request): Message => response("CheckResponse", { setInputs: request.getNews() });
        const methods: Record<string, (request: Request) => Message> = {
            getPluginInfo: () => message("./proto/plugin_pb", "PluginInfo"),
            configure: () => response("ConfigureResponse"),
            cancel: empty,
            checkConfig: echo,
            check: echo,
            diffConfig: (request) => {
                const [olds, news] = [request.getOlds().toJavaScript(), request.getNews().toJavaScript()];
                return response("DiffResponse", {
                    setChanges: isDeepStrictEqual(olds, news) ? 1 : 2,
                    setReplacesList: isReplaced(olds, news) ? ["kubeconfig"] : [],
                });
            },
            diff: () => response("DiffResponse", { setChanges: 1 }),
            create: (request) =>
                response("CreateResponse", {
                    setId: String(record("create", request)),
                    setProperties: request.getProperties(),
                }),
            delete: (request) => {
                record("delete", request);
                return empty();
            },
        };
        const { ResourceProviderService } = load("./proto/provider_grpc_pb") as {
            ResourceProviderService: grpc.ServiceDefinition;
        };
        const handlers = Object.entries(methods).map(([name, method]) => {
            const handler: grpc.handleUnaryCall<Request, Message> = ({ request }, done) => done(null, method(request));
            return [name, handler] as const;
        });
        this.server.addService(ResourceProviderService, Object.fromEntries(handlers));
        const bind = promisify(this.server.bindAsync.bind(this.server));
        const port = await bind("127.0.0.1:0", grpc.ServerCredentials.createInsecure());
        const script = `#!/bin/sh\necho ${port}\nexec sleep 3600\n`;
        await writeFile(join(this.folder, "pulumi-resource-kubernetes"), script, { mode: 0o755 });
    }
}
