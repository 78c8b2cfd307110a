/** Reads the kubelet's disk eviction thresholds as it does: from its file, then its drop-ins, then its flags. */
import { lastFlagValue } from "../../model/machine/flags";
import { objectOrEmpty, type RawObject } from "../../model/raw-object";
import type { EvictionThreshold } from "../../model/drains/volume-moves";
import { tryParseK0sYaml } from "../k0s/yaml";
import { parseQuantity } from "../kube/placement";

const DEFAULT_HARD_THRESHOLDS = {
    "nodefs.available": "10%",
    "nodefs.inodesFree": "5%",
    "imagefs.available": "15%",
    "imagefs.inodesFree": "5%",
};

/** `files` are the configuration and its drop-ins. `roles` selects `nodefs`, `imagefs` or both. */
export function parseEvictionThresholds(
    files: readonly string[],
    flags: readonly string[],
    roles: readonly string[],
): EvictionThreshold[] {
    // A file that is not valid YAML was edited after the kubelet's start, and so is not in effect.
    const [config = {}, ...dropIns] = files.map(tryParseK0sYaml).map(objectOrEmpty);
    const read = (field: string, flag: string, defaults: RawObject): (readonly unknown[])[] => {
        const value = lastFlagValue(flags, flag);
        if (value !== undefined) return value.split(",").map((entry) => entry.split("<").map((part) => part.trim()));
        const layers = [defaults, ...[config, ...dropIns].map((file) => objectOrEmpty(file[field]))];
        return [...new Map(layers.flatMap((layer) => Object.entries(layer)))];
    };
    // Setting one hard threshold disables the defaults of all others.
    const hasDefaults = !config["evictionHard"] || config["mergeDefaultEvictionSettings"] === true;
    return [
        ...read("evictionHard", "--eviction-hard", hasDefaults ? DEFAULT_HARD_THRESHOLDS : {}),
        ...read("evictionSoft", "--eviction-soft", {}),
    ].flatMap(([signal, value]) => {
        const [role = "", measure] = String(signal).split(".");
        // "100%" disables a signal.
        if (!roles.includes(role) || typeof value !== "string" || value === "100%") return [];
        const isShare = value.endsWith("%");
        const amount = isShare ? Number.parseFloat(value) / 100 : parseQuantity(value);
        const unit = measure === "inodesFree" ? "inodes" : "bytes";
        return amount > 0 ? [{ text: `${String(signal)}<${value}`, unit, amount, isShare }] : [];
    });
}
