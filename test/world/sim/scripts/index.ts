/** Dispatches each of the provider's host scripts to the function that simulates it. */
import type { ScriptName } from "../../../../provider/adapters/host/script-protocol";
import type { SimHost } from "../model/host";
import type { DecodedScript } from "../servers/command-decoder";
import * as files from "./files";
import { withoutGuardVariables, checkMachineIdentity } from "./guard";
import * as k0s from "./k0s";
import * as managedFiles from "./managed-files";
import { checkReset } from "./preserve";
import { probe } from "./probe";
import { type ScriptHandler, ScriptFailure, type ScriptOutput, ScriptArguments } from "./handler";
import * as restore from "./restore";
import * as service from "./service";

const HANDLERS: Readonly<Record<ScriptName, ScriptHandler>> = {
    probe,
    "read-files": files.readFiles,
    "write-file": files.writeFile,
    "move-file": files.moveFile,
    "remove-files": files.removeFiles,
    exists: files.exists,
    "file-size": files.fileSize,
    sha256: files.sha256,
    "upload-begin": files.uploadBegin,
    "upload-finish": files.uploadFinish,
    download: files.download,
    "swap-binary": files.swapBinary,
    "k0s-version": files.k0sVersion,
    "token-create": k0s.tokenCreate,
    "token-invalidate": k0s.tokenInvalidate,
    "install-service": service.installService,
    "check-flags": service.checkFlags,
    service: service.service,
    "service-state": service.serviceState,
    journal: service.journal,
    backup: k0s.backup,
    restore: restore.restore,
    fence: restore.fence,
    reset: k0s.reset,
    "check-reset": checkReset,
    "clean-up": k0s.cleanUp,
    "describe-files": managedFiles.describeFiles,
    "list-files": managedFiles.listFiles,
    "list-images": managedFiles.listImages,
    "list-listeners": service.listListeners,
    "make-directories": managedFiles.makeDirectories,
    "own-files": managedFiles.ownFiles,
    "unknown-names": managedFiles.unknownNames,
    "remove-material": managedFiles.removeMaterial,
    "selinux-rules": managedFiles.selinuxRules,
    "selinux-label": managedFiles.selinuxLabel,
    "find-units": managedFiles.findUnits,
    unit: managedFiles.unit,
    resolve: managedFiles.resolve,
    "run-command": files.runCommand,
    "reboot-required": service.rebootRequired,
    reboot: service.reboot,
    "reject-connections": service.rejectConnections,
    "release-pod-addresses": k0s.releasePodAddresses,
    "delete-pod-routes": k0s.deletePodRoutes,
};

/** Variables with secrets or bulk data, which the event log omits. */
const NOT_LOGGED = new Set(["CONTENT", "URL"]);

/** Applies a script's effect to the simulated host. An unknown script is logged as an invariant violation. */
export async function runScript(host: SimHost, decoded: DecodedScript): Promise<ScriptOutput> {
    const { name, values } = decoded;
    const { events } = host.world;
    const handler = Object.hasOwn(HANDLERS, name) ? HANDLERS[name as ScriptName] : undefined;
    if (handler === undefined) {
        events.add("problem", `the simulation does not know the script ${name}`, { host: host.name });
        return { exitCode: 127, stdout: "", stderr: `the simulation does not know the script ${name}\n` };
    }
    const refusal = checkMachineIdentity(host, decoded);
    if (refusal !== undefined) {
        events.add("refused", name, { host: host.name });
        return refusal;
    }
    const logged = withoutGuardVariables(values).filter(([key]) => !NOT_LOGGED.has(key));
    events.add("program", name, { host: host.name, values: Object.fromEntries(logged) });
    const injectedError = host.failingScripts.get(name);
    if (injectedError !== undefined) return { exitCode: 1, stdout: "", stderr: `${injectedError}\n` };
    try {
        const stdout = await host.world.runAtomically(() => handler(host, new ScriptArguments(name, values)));
        return { exitCode: 0, stdout, stderr: "" };
    } catch (error) {
        if (error instanceof ScriptFailure) {
            return { exitCode: error.exitCode, stdout: "", stderr: `${error.message}\n` };
        }
        events.add("problem", `the simulated ${name} failed: ${(error as Error).stack}`, { host: host.name });
        return { exitCode: 126, stdout: "", stderr: `${(error as Error).message}\n` };
    }
}
