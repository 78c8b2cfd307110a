// What the compiler does not do: provider/**/*.sh goes to dist/ at the same relative place (or to another directory, named as
// first argument), and what editors know of `hosts.yaml` into a file.
import {
    chmodSync,
    existsSync,
    mkdirSync,
    readdirSync,
    readFileSync,
    statSync,
    utimesSync,
    writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { globSync } from "tinyglobby";

const root = join(dirname(fileURLToPath(import.meta.url)), "..");
const target = process.argv[2] ?? join(root, "dist");

/** Leaves an unchanged file alone: every test command builds first, and another one may be reading it. */
function update(path, content) {
    if (existsSync(path) && readFileSync(path, "utf8") === content) return;
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content);
}

for (const entry of readdirSync(join(root, "provider"), { recursive: true, withFileTypes: true })) {
    if (!entry.isFile() || !entry.name.endsWith(".sh")) continue;
    const source = join(entry.parentPath, entry.name);
    update(join(target, source.slice(root.length)), readFileSync(source, "utf8"));
}

const { hostsSchema } = createRequire(import.meta.url)(join(target, "provider/hosts-file/index.js"));
update(join(target, "hosts.schema.json"), JSON.stringify(hostsSchema()));

// Deriving the plugin's schema takes seconds, so it is skipped unless one of its sources has changed.
const schema = join(target, "sdk/plugin/schema.json");
const sources = [
    ...globSync("{sdk,provider}/**/*.d.ts", { cwd: target, absolute: true }),
    join(root, "package.json"),
    join(root, "build/plugin-schema.mjs"),
];
const modified = (path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
if (Math.max(...sources.map(modified)) >= modified(schema)) {
    const { pluginSchema } = await import("./plugin-schema.mjs");
    update(schema, JSON.stringify(pluginSchema(root, target)));
    utimesSync(schema, new Date(), new Date());
}

// npm makes the command line executable only where it installs the package.
for (const program of ["cli/main.js", "sdk/plugin/main.js"]) chmodSync(join(target, program), 0o755);
