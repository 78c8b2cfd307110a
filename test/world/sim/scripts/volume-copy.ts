/** Simulates the scripts that move a volume's directory. The sender transmits all files as JSON, in place of an archive. */
import { parentOf } from "../model/file-system";
import type { SimHost } from "../model/host";
import { type ScriptArguments, ScriptFailure, type ScriptHandlers } from "./handler";

const PASS_SECONDS = 3;

export class Directory {
    readonly path: string;
    readonly state: string;

    constructor(
        private readonly host: SimHost,
        args: ScriptArguments,
    ) {
        this.path = args.get("DIRECTORY");
        this.state = `${parentOf(this.path)}/.pulumi-mke-move-${args.get("ID")}`;
    }

    get archive(): string {
        const { files } = this.host;
        return JSON.stringify(files.list(this.path).map((name) => [name, files.text(`${this.path}/${name}`)]));
    }

    get content(): string {
        const { files } = this.host;
        if (!files.isDirectory(this.path)) return files.exists(this.path) ? "not-a-directory" : "missing";
        if (files.list(this.path).length === 0) return "empty";
        return this.isReserved || files.text(`${this.state}/stale`) === this.archive ? "copy" : "data";
    }

    get isReserved(): boolean {
        return this.host.files.exists(`${this.state}/reserved`);
    }

    requireReserved(): void {
        if (!this.isReserved) throw new ScriptFailure(`${this.path} is not reserved for this move`);
    }
}

export const VOLUME_COPY_SCRIPTS = {
    "volume-copy"(host, args) {
        const { files } = host;
        const directory = new Directory(host, args);
        const { path, state, archive } = directory;
        const action = args.get("ACTION");
        if (action === "reserve") {
            if (directory.content === "data") throw new ScriptFailure(`${path} is not empty`);
            files.write(`${state}/reserved`, "");
            files.mkdir(path);
        }
        if (action === "checksum" || action === "compare") directory.requireReserved();
        if (action === "discard" && directory.isReserved) for (const tree of [path, state]) files.removeTree(tree);
        if (action === "release" || action === "retire") files.removeTree(state);
        if (action === "retire") files.write(`${state}/stale`, archive);
        return action === "compare" && files.text(`${state}/source`) === archive ? "same" : "";
    },

    "volume-send"(host, args) {
        const { path, archive } = new Directory(host, args);
        if (!host.files.isDirectory(path)) throw new ScriptFailure(`${path} is not a directory`);
        return args.get("PASS") === "confirm" ? archive : host.world.clock.wait(PASS_SECONDS).then(() => archive);
    },

    "volume-receive"(host, args) {
        const { files } = host;
        const directory = new Directory(host, args);
        const archive = args.get("CONTENT");
        directory.requireReserved();
        if (args.get("PASS") === "confirm") {
            if (files.text(`${directory.state}/source`) === archive) return undefined;
            throw new ScriptFailure("the volume was written to after its last copy");
        }
        // An interrupted pass leaves an incomplete copy.
        files.removeContent(directory.path);
        if (archive === "") throw new ScriptFailure("the other host has stopped");
        for (const [name, text] of JSON.parse(archive) as [string, string][])
            files.write(`${directory.path}/${name}`, text);
        files.write(`${directory.state}/source`, archive);
        return undefined;
    },
} satisfies ScriptHandlers;
