import { cp, mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { root } from "../../world/support/root";
import type { Installer, Sdk } from "./forms";
import type { Toolbox } from "./toolbox";

const SOURCES = join(root, "test", "scenes", "package", "project");

/** An older project goes with the oldest SDK. TypeScript 6 rejects its `moduleResolution`, which ignores `exports`. */
const TYPESCRIPT: Readonly<Record<Sdk, { readonly version: string; readonly options: object }>> = {
    oldest: { version: "5", options: { target: "es2020", module: "commonjs", moduleResolution: "node" } },
    newest: { version: "6", options: { target: "es2022", module: "node16" } },
};

/** A project directory with the package in it, and the programs in every language. Answers the directory. */
export async function makeProject(toolbox: Toolbox, installer: Installer, sdk: Sdk): Promise<string> {
    const folder = join(toolbox.folder, "projects", `${installer.replace(" ", "-")}-${sdk}`);
    await writePrograms(folder, sdk);
    const tools = { typescript: TYPESCRIPT[sdk].version, "@types/node": "26", "ts-node": "10", tsx: "4" };
    const own = installer === "npm link" ? {} : { "pulumi-mke": `file:${toolbox.tarball}` };
    const dependencies = { "@pulumi/pulumi": await sdkVersion(toolbox, sdk), ...tools, ...own };
    await writeFile(join(folder, "package.json"), JSON.stringify({ name: "user", private: true, dependencies }));
    await INSTALL[installer](toolbox, folder);
    return folder;
}

const INSTALL: Readonly<Record<Installer, (toolbox: Toolbox, folder: string) => Promise<unknown>>> = {
    npm: (toolbox, folder) => npmInstall(toolbox, folder),
    pnpm: (toolbox, folder) => toolbox.pnpm(folder, "install", "--ignore-scripts", "--prefer-offline"),
    yarn: async (toolbox, folder) => {
        const cacheFolder = join(toolbox.folder, "yarn-cache");
        const settings = {
            nodeLinker: "node-modules",
            enableTelemetry: false,
            enableGlobalCache: false,
            // Its default where CI is set refuses to write the first lockfile.
            enableImmutableInstalls: false,
            cacheFolder,
        };
        await writeFile(join(folder, ".yarnrc.yml"), JSON.stringify(settings));
        // Without one of its own, yarn takes a directory for a part of the project above it.
        await writeFile(join(folder, "yarn.lock"), "");
        await toolbox.yarn(folder, "install", "--mode=skip-build");
    },
    "npm link": async (toolbox, folder) => {
        await npmInstall(toolbox, folder);
        await toolbox.npm(folder, "link", "--ignore-scripts", root);
    },
};

/** Build scripts of dependencies are left out everywhere: they only compile optional native modules. */
function npmInstall(toolbox: Toolbox, folder: string): Promise<string> {
    return toolbox.npm(folder, "install", "--ignore-scripts", "--prefer-offline");
}

export async function writePrograms(folder: string, sdk: Sdk = "newest"): Promise<void> {
    for (const [name, type, javascript] of [
        ["commonjs", "commonjs", "program.cjs"],
        ["modules", "module", "program.mjs"],
    ] as const) {
        await mkdir(join(folder, name), { recursive: true });
        await writeFile(join(folder, name, "package.json"), JSON.stringify({ type }));
        for (const file of ["program.ts", javascript]) await cp(join(SOURCES, file), join(folder, name, file));
    }
    for (const file of ["drive.cjs", "witness.cjs"]) await cp(join(SOURCES, file), join(folder, file));
    const compilerOptions = { strict: true, types: ["node"], skipLibCheck: true, ...TYPESCRIPT[sdk].options };
    await writeFile(join(folder, "tsconfig.json"), JSON.stringify({ compilerOptions }));
}

interface Manifest {
    readonly peerDependencies: { readonly "@pulumi/pulumi": string };
}

async function manifest(): Promise<Manifest> {
    return JSON.parse(await readFile(join(root, "package.json"), "utf8")) as Manifest;
}

/** The ends of the range that the package itself asks for. */
export async function sdkVersion(toolbox: Toolbox, sdk: Sdk): Promise<string> {
    const range = (await manifest()).peerDependencies["@pulumi/pulumi"];
    if (sdk === "newest") return toolbox.newest("@pulumi/pulumi", range);
    const oldest = /^\^(?<version>[\d.]+)$/.exec(range)?.groups?.["version"];
    if (oldest === undefined) throw new Error(`no lower end in the range ${range}`);
    return oldest;
}
