/**
 * The `maintenance` input drains a node, runs the user's commands on its host, reboots the host if requested, and
 * returns the node to service. This file defines that input and the records of its progress.
 */
import { sha256Hex } from "../../basics/hash";
import { objectOrEmpty } from "../raw-object";

/**
 * Set from before a node's drain until its maintenance completes: on the Node, or on the EtcdMember of a controller
 * that has no Node.
 */
export const MAINTENANCE_ANNOTATION = "pulumi-mke/maintenance";

/**
 * On the same object: hashes of the `maintenance.id` values requested for the node, comma-separated and oldest first.
 */
export const MAINTENANCE_IDS_ANNOTATION = "pulumi-mke/maintenance-ids";

/** Work on the host of a drained node. */
export interface MaintenanceInputs {
    /** A node is maintained once for each new value. */
    readonly id: string;
    readonly commands: readonly string[];
    readonly reboot: "always" | "if-required" | "never";
    /** Commands that run once the node is back in service. */
    readonly verify: readonly string[];
    /** Seconds for `commands`, and again for `verify`. */
    readonly timeout: number;
    /** Seconds for the host to come back. */
    readonly rebootTimeout: number;
}

/** Progress that is stored in the host's marker, because a killed run does not save its state. */
export interface MaintenanceRecord {
    /** The latest IDs that the node has completed or was created with, oldest first. */
    readonly done: readonly string[];
    /** The maintenance that has begun and not completed. */
    readonly current?: {
        readonly id: string;
        /** Set once the commands have succeeded: the kernel's boot ID at that time, to detect the reboot. */
        readonly bootId?: string;
    };
}

/** What is left of one node's maintenance. */
export interface RemainingMaintenance {
    /**
     * The first remaining step. `release`: the program has abandoned an unfinished maintenance, so the node is only
     * checked and returned to service. `nothing`: the host has completed this ID, and only the Pulumi state is out of
     * date.
     */
    readonly nextStep: "commands" | "reboot" | "verify" | "release" | "nothing";
    /** The record to store on the host when the maintenance completes. */
    readonly completionRecord: MaintenanceRecord;
}

export function isMaintenanceRecord(value: unknown): value is MaintenanceRecord {
    const { done, current = { id: "" } } = objectOrEmpty(value);
    const { id, bootId = "" } = objectOrEmpty(current);
    return Array.isArray(done) && [...(done as unknown[]), id, bootId].every((text) => typeof text === "string");
}

type InputsWithMaintenance = Readonly<Partial<Record<"maintenance", unknown>>>;

/**
 * True if `maintenance.id` has changed. Changes to other fields do not count, so that a failed command can be corrected
 * without repeating the maintenance on nodes that have finished.
 */
export function requestsMaintenance(oldInputs: InputsWithMaintenance, { maintenance }: InputsWithMaintenance): boolean {
    // In a preview, the whole input may be unknown.
    const { id = maintenance } = objectOrEmpty(maintenance);
    return id !== undefined && id !== objectOrEmpty(oldInputs.maintenance)["id"];
}

/** IDs are hashed for the annotation, because they may be long or secret. */
export function hashMaintenanceId(id: string): string {
    return sha256Hex(id).slice(0, 12);
}

export function requestedMaintenanceHashes(
    object: { readonly annotations: Readonly<Record<string, string>> } | undefined,
): string[] {
    return object?.annotations[MAINTENANCE_IDS_ANNOTATION]?.split(",") ?? [];
}
