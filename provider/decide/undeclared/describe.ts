/** Words the settings that a new node lacks, with the inputs that declare them and the way to give them up. */
import { adviceToPaste, formatMessage } from "../../basics/message";
import { posix } from "node:path";
import { formatCount, formatList } from "../../basics/text";
import type { NodeObject } from "../../model/cluster";
import { KUBELET_EXTRA_ARGS } from "../../model/machine/flags";
import {
    INPUT_BY_KIND,
    type LackingSetting,
    type LocalSetting,
    type NamedFile,
} from "../../model/machine/local-settings";
import { redactToSingleLine } from "../../model/options/secrets";
import { CLOUD_PROVIDER_FLAG, DEFAULT_KUBELET_DIR, isCloudProviderSetting } from "./flags";

const SECRET_FLAG = /(token|password|secret|key)$/;
/** Matches the key or the value of an annotation, such as kube-router's `peer.passwords` and `peers`. */
const SECRET_ANNOTATION = /token|passw|secret|credential|key\b/i;
const HIDDEN = "…";
/** Software that is not recognised may set hundreds of labels. Those that are needed are always shown. */
const LABELS_SHOWN = 12;

/** For example "label edge (DaemonSet ingress selects it, …), flag --debug". */
export function describeSettings(settings: readonly LackingSetting[]): string {
    return formatList(listSettings(settings));
}

function listSettings(settings: readonly LackingSetting[]): string[] {
    const shown = selectShown(settings);
    const omitted = settings.length - shown.length;
    return [
        ...shown.map(({ kind, name, neededBy }) => `${kind} ${name}${neededBy ? ` (${neededBy})` : ""}`),
        ...(omitted > 0 ? [`${formatCount(omitted, "more label")} (see \`kubectl get nodes --show-labels\`)`] : []),
    ];
}

/** `subject` starts the summary, as in "its successor w2 lacks". `where` is that of `keepAdvice`. */
export function lackingSettingsWarning(subject: string, settings: readonly LackingSetting[], where: string): string {
    return formatMessage({
        what: `${subject} what the program does not declare`,
        evidence: listSettings(settings),
        advice: keepAdvice(settings, where),
    });
}

/** A sentence that ends with TypeScript to paste. `where` names the resources that need the inputs. */
export function keepAdvice(settings: readonly LackingSetting[], where: string): string {
    const hasInput = (input: string): boolean => settings.some(({ kind }) => INPUT_BY_KIND[kind] === input);
    const shown = selectShown(settings);
    const inputs = formatInputs(shown);
    const source = `${shown.some(isHiddenAnnotation) ? "the Node or " : ""}the service on the host`;
    const steps = [
        ...(shown.length < settings.length ? ["complete `labels` with those that no software sets"] : []),
        ...(inputs.includes(HIDDEN) ? [`fill in each ${HIDDEN} from ${source}`] : []),
        ...(listFiles(settings).length > 0 ? ["copy each file from the host into the project"] : []),
        ...(hasInput("environment") ? ["store each variable with `pulumi config set --secret`"] : []),
        `add to the inputs of ${where}`,
    ];
    return adviceToPaste(`To keep ${settings.length === 1 ? "it" : "them"}, ${steps.join(", and ")}:`, inputs);
}

/** How to give up a needed setting. `old.nodes` are the Nodes that leave, and `present` has the new node's settings. */
export function giveUpAdvice(
    setting: LocalSetting,
    old: { readonly nodes: readonly NodeObject[]; readonly host: string },
    present: readonly LocalSetting[],
): string {
    const { kind, name, value } = setting;
    const kubeletDir = present.find((other) => other.kind === "kubelet directory")?.name ?? DEFAULT_KUBELET_DIR;
    const labelled = old.nodes.filter(({ labels }) => labels[name] === value).map((node) => node.name);
    if (kind === "label") return `run \`kubectl label node ${labelled.join(" ")} ${name}-\``;
    if (kind === "kubelet directory") return `declare \`kubeletRootDir: ${quote(kubeletDir)}\``;
    if (kind === "containerd drop-in") return `delete ${name} on ${old.host}`;
    return `declare \`installFlags: [${quote(`${isCloudProviderSetting(setting) ? CLOUD_PROVIDER_FLAG : name}=false`)}]\``;
}

function selectShown(settings: readonly LackingSetting[]): LackingSetting[] {
    const omitted = settings
        .filter(({ kind, neededBy }) => kind === "label" && neededBy === undefined)
        .slice(LABELS_SHOWN);
    return settings.filter((setting) => !omitted.includes(setting));
}

function formatInputs(settings: readonly LocalSetting[]): string {
    const of = (...kinds: readonly string[]): LocalSetting[] => settings.filter(({ kind }) => kinds.includes(kind));
    const list = (items: readonly string[]): string | false => items.length > 0 && `[${items.map(quote).join(", ")}]`;
    const map = (items: readonly LocalSetting[], valueOf: (setting: LocalSetting) => string): string | false =>
        items.length > 0 && `{ ${items.map((item) => `${quote(item.name)}: ${valueOf(item)}`).join(", ")} }`;
    const kubeletArgs = of("kubelet argument").map(formatFlag);
    const kubeletFlags = kubeletArgs.length === 0 ? [] : [`${KUBELET_EXTRA_ARGS}=${kubeletArgs.join(" ")}`];
    const [dataDir, kubeletDir] = [of("data directory")[0]?.name, of("kubelet directory")[0]];
    const fields = {
        labels: map(of("label"), ({ value }) => quote(value)),
        annotations: map(of("annotation"), (setting) => quote(isHiddenAnnotation(setting) ? HIDDEN : setting.value)),
        taints: list(of("taint").map(({ name, value }) => (value === "" ? name : name.replace(":", `=${value}:`)))),
        installFlags: list([...of("flag").map(formatFlag), ...kubeletFlags]),
        dataDir: dataDir !== undefined && quote(dataDir),
        kubeletRootDir: kubeletDir !== undefined && !(dataDir && kubeletDir.followsDataDir) && quote(kubeletDir.name),
        environment: map(of("variable"), ({ name }) => `config.requireSecret(${quote(name)})`),
        files: formatFiles(listFiles(settings)),
    };
    return Object.entries(fields)
        .flatMap(([input, code]) => (code === false ? [] : `${input}: ${code}`))
        .join(", ");
}

type FileEntry = Pick<NamedFile, "path"> & Partial<NamedFile>;

/** The settings that are files, and the files that flags name. */
function listFiles(settings: readonly LocalSetting[]): FileEntry[] {
    const files = settings.flatMap(({ kind, name, namedFiles = [] }): readonly FileEntry[] =>
        INPUT_BY_KIND[kind] === "files" ? [{ path: name }] : namedFiles,
    );
    return [...new Map(files.map((file) => [file.path, file])).values()];
}

/** Omits the fields that have their default. */
function formatFiles(files: readonly FileEntry[]): string | false {
    const entries = files.map(({ path, mode = 0o600, user = "root", group = "root" }) => {
        const isNameUnique = files.every(
            (other) => other.path === path || posix.basename(other.path) !== posix.basename(path),
        );
        const fields = [
            `source: ${quote(isNameUnique ? posix.basename(path) : path.slice(1))}`,
            mode !== 0o600 && `mode: "0${(mode & 0o777).toString(8).padStart(3, "0")}"`,
            user !== "root" && `owner: ${quote(user)}`,
            group !== "root" && `group: ${quote(group)}`,
        ];
        return `${quote(path)}: { ${fields.filter(Boolean).join(", ")} }`;
    });
    return entries.length > 0 && `{ ${entries.join(", ")} }`;
}

/** True for an annotation that may be secret, or that is too long to print. */
function isHiddenAnnotation({ kind, name, value }: LocalSetting): boolean {
    const isRedacted = redactToSingleLine(value, {}) !== value.replace(/\s+/g, " ");
    return kind === "annotation" && (isRedacted || SECRET_ANNOTATION.test(`${name} ${value}`));
}

function formatFlag({ name, value }: LocalSetting): string {
    return `${name}=${SECRET_FLAG.test(name) ? HIDDEN : redactToSingleLine(value, {})}`;
}

function quote(text: string): string {
    return JSON.stringify(text);
}
