/** Provides a joining node with the files that its worker profile names. */
import type { Deadline } from "../../basics/deadline";
import { formatCount } from "../../basics/text";
import type { HostOperation } from "../operation";
import { nothingToDo, onlyIf, stage, withWarning } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import { inspectBothHosts, writeCopiedFiles, planCopiesOf } from "./copy-files";
import { describeMissingProfileFiles, profileReferencesOf } from "./files-in-use";

const STAGE = "copying the profile's files";
/** A serving certificate identifies one host, so a copy would not be valid for another. */
const HOST_SPECIFIC_FIELD = /\.tls(Cert|PrivateKey)File$/;

/**
 * Copies the files that the host lacks from the helper controller. Runs after `hooks.beforeAdd`, which may create them.
 * A file that is still missing causes only a warning, because a kubelet flag may override the profile.
 */
export const syncProfileFiles = onlyIf(
    (operation: HostOperation) => profileReferencesOf(operation, operation.cluster.config).length > 0,
    stage(STAGE, COMMAND_SECONDS, async (operation: HostOperation, deadline: Deadline) => {
        const references = profileReferencesOf(operation, operation.cluster.config);
        const referencedPaths = references.map(({ path }) => path);
        const factsByPath = await inspectBothHosts(operation, referencedPaths, deadline);
        const absent = references.filter(({ path }) => factsByPath.get(path)?.target.kind === "absent");
        const sources = absent.filter(({ from }) => !HOST_SPECIFIC_FIELD.test(from)).map(({ path }) => path);
        const plan = await planCopiesOf(operation, sources, factsByPath, { stage: STAGE, deadline });
        const paths = plan.files.map(({ path }) => path);
        await writeCopiedFiles(operation, plan, deadline);
        const missing = absent.filter(({ path }) => !paths.includes(path));
        if (missing.length > 0) return withWarning(describeMissingProfileFiles(missing));
        return paths.length === 0 ? nothingToDo("nothing to copy") : formatCount(paths.length, "file");
    }),
);
