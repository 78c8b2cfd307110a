/** Reads the settings that a host keeps in files: the service's variables, drop-ins and static pods. */
import { posix } from "node:path";
import type { Host } from "../../adapters/host";
import { parseRuntimeFeatures } from "../../adapters/k0s/containerd-config";
import { envLoaderPath } from "../../adapters/k0s/environment";
import { hasOtherDirectives, listVariableNames, unitPath } from "../../adapters/k0s/unit-file";
import type { Deadline } from "../../basics/deadline";
import { sha256Hex } from "../../basics/hash";
import { workerProfileOf } from "../../decide/host/worker-config";
import { k0sUnitOf } from "../../decide/identity/scenario";
import { kubeletArgsOf } from "../../decide/undeclared/flags";
import type { Role } from "../../model/inputs";
import { lastFlagValue } from "../../model/machine/flags";
import type { LocalSetting, SettingKind } from "../../model/machine/local-settings";
import { asArray, asString, objectAt, objectOrEmpty } from "../../model/raw-object";
import { readText } from "../files/drop-ins";
import type { HostContext } from "../operation";
import { readUnit } from "../service/read-unit";

export type ReadableHost = Pick<HostContext, "target" | "hostFacts" | "kind">;

/** The drop-ins that systemd loads, except those of pulumi-mke. */
const FOREIGN_DROP_IN = /\.service\.d\/(?!pulumi-mke)[^/]+\.conf$/;

/** k0sctl writes the variables to these files. A reset deletes them, and `files` cannot declare them. */
const ENVIRONMENT_FILE = /\.service\.d\/env\.conf$|^\/etc\/conf\.d\//;

/** `config` is the cluster's k0s.yaml. */
export async function readFileSettings(
    host: ReadableHost,
    { role, config }: { readonly role: Role; readonly config: unknown },
    deadline: Deadline,
): Promise<LocalSetting[]> {
    const hasKubelet = role !== "controller";
    const lists = await Promise.all([
        readServiceSettings(host, deadline),
        hasKubelet ? readDropIns(host.target, host.hostFacts.dropIns ?? [], deadline) : [],
        hasKubelet ? readStaticPods(host, config, deadline) : [],
    ]);
    return lists.flat();
}

export async function toDropInSetting(path: string, content: string): Promise<LocalSetting> {
    return { ...fileSetting("containerd drop-in", path, content), features: await parseRuntimeFeatures(content) };
}

function readDropIns(target: Host, paths: readonly string[], deadline: Deadline): Promise<LocalSetting[]> {
    return Promise.all(paths.map(async (path) => toDropInSetting(path, await readText(target, path, deadline))));
}

/** A drop-in that holds only variables or the command is listed as those, because they have inputs of their own. */
async function readServiceSettings(host: ReadableHost, deadline: Deadline): Promise<LocalSetting[]> {
    const { target, hostFacts, kind } = host;
    const { init } = hostFacts;
    if (init === "other") return [];
    const [unit = "", paths] = await Promise.all([
        readUnit(host, init, deadline),
        init === "systemd"
            ? target.assets
                  .listFiles(`${unitPath(init, kind)}.d`, deadline)
                  .then((all) => all.filter((path) => FOREIGN_DROP_IN.test(path)))
            : [envLoaderPath(init, kind)],
    ]);
    const variablesIn = (content: string): LocalSetting[] =>
        listVariableNames(content).map((name) => ({ kind: "variable", name, value: "" }));
    const inDropIns = paths.map(async (path) => {
        const content = await readText(target, path, deadline);
        if (init === "systemd" && hasOtherDirectives(content)) return [fileSetting("systemd drop-in", path, content)];
        return variablesIn(content).map((variable) => (ENVIRONMENT_FILE.test(path) ? variable : { ...variable, path }));
    });
    const settings = [...variablesIn(unit), ...(await Promise.all(inDropIns)).flat()];
    return [...new Map(settings.map((setting) => [setting.name, setting])).values()];
}

/** k0s serves its own static pods over HTTP, so every file in the kubelet's directory is an administrator's. */
async function readStaticPods(
    { target, hostFacts }: ReadableHost,
    config: unknown,
    deadline: Deadline,
): Promise<LocalSetting[]> {
    const args = k0sUnitOf(hostFacts)?.args ?? [];
    const profiles = asArray(objectAt(config, "spec")["workerProfiles"]).map(objectOrEmpty);
    const profile = profiles.find(({ name }) => name === workerProfileOf(args));
    const directory =
        lastFlagValue(kubeletArgsOf(args), "--pod-manifest-path") ??
        asString(objectAt(profile, "values")["staticPodPath"]);
    if (directory?.startsWith("/") !== true) return [];
    const paths = (await target.assets.listFiles(directory, deadline)).filter(
        (path) => posix.relative(directory, posix.dirname(path)) === "" && !posix.basename(path).startsWith("."),
    );
    return Promise.all(
        paths.map(async (path) => fileSetting("static pod", path, await readText(target, path, deadline))),
    );
}

function fileSetting(kind: SettingKind, path: string, content: string): LocalSetting {
    return { kind, name: path, value: sha256Hex(content), path };
}
