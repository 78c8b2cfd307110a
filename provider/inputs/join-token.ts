/** Validates the inputs of `MkeJoinToken`. Those that a worker also has follow the worker's rules. */
import { formatMessage } from "../basics/message";
import { mayKubeletSetLabel } from "../model/machine/flags";
import { objectOrEmpty, type RawObject } from "../model/raw-object";
import { checkAgainstShape, checkDirectories, type CheckResult, checkUniqueTaints } from "./check";
import { dedupeConnections } from "./controllers";
import { validateTokenInstallFlag } from "./kubernetes-validators";
import { commonFields } from "./query-inputs";
import { INSTALL_PATH, NODE_FIELDS, SHA256 } from "./schema";
import { type Fields, list, map, number, object, orFalse, quote, type ReportProblem, text } from "./shape";
import { validateCommand, validateDownloadUrl } from "./string-validators";

const WORKER_INPUTS = ["labels", "taints", "environment", "dataDir", "kubeletRootDir", "triggers", "owner"];

const k0s = object(
    {
        mirror: { shape: text(validateMirror) },
        checksums: { shape: map(SHA256, validateFileName) },
        installPath: INSTALL_PATH,
    },
    {
        version: "is not supported here: the user data installs the controllers' version",
        downloadUrl: "is not supported here; use k0s.mirror",
        sha256: "is not supported here; use k0s.checksums",
    },
);

export const JOIN_TOKEN_FIELDS: Fields = {
    ...commonFields,
    ...Object.fromEntries(Object.entries(NODE_FIELDS.worker).filter(([name]) => WORKER_INPUTS.includes(name))),
    installFlags: { shape: list(text(validateTokenInstallFlag)), fallback: [] },
    nodeNameCommand: { shape: text(validateCommand) },
    k0s: { shape: k0s, fallback: {} },
    expiresAfter: {
        shape: orFalse(
            number({
                min: 1,
                max: 87_600,
                integer: true,
                expected: "whole hours from 1 to 87600, or false for no expiry",
            }),
        ),
        fallback: 90 * 24,
    },
};

const SHAPE = object(JOIN_TOKEN_FIELDS, {
    role: "is not supported: only workers can join with this token",
    nodeName: "is not supported here, because each machine needs its own; use nodeNameCommand",
    profile: 'is not supported here; use installFlags: ["--profile=…"]',
});

export function checkJoinToken({ __provider: _, ...news }: RawObject): CheckResult {
    const { inputs, failures: shapeFailures } = checkAgainstShape(SHAPE, news);
    const failures = [...shapeFailures];
    const report: ReportProblem = (property, reason) => failures.push({ property, reason });
    checkUniqueTaints(inputs, report);
    checkDirectories(inputs, report);
    for (const key of Object.keys(objectOrEmpty(inputs["labels"]))) {
        if (!mayKubeletSetLabel(key))
            report(
                "labels",
                formatMessage({
                    what: `contains ${quote(key)}: user data cannot set labels in kubernetes.io or k8s.io`,
                    evidence:
                        "The exceptions are node.kubernetes.io, kubelet.kubernetes.io, and the topology's zone and region.",
                }),
            );
    }
    const { mirror, checksums } = objectOrEmpty(inputs["k0s"]);
    if (typeof mirror === "string" && /^http:/i.test(mirror) && checksums === undefined)
        report("k0s.mirror", "needs k0s.checksums, because http:// downloads can be tampered with");
    return { inputs: { ...inputs, cluster: dedupeConnections(inputs["cluster"]) ?? null }, failures };
}

function validateMirror(value: string): string | undefined {
    return validateDownloadUrl(value) ?? (/[?#]/.test(value) ? "must be a directory's URL, without ? or #" : undefined);
}

function validateFileName(name: string): string | undefined {
    return /^k0s-v\d\S*\+\S+-\w+$/.test(name)
        ? undefined
        : `contains ${quote(name)}, which is not a file name such as k0s-v1.37.4+k0s.0-amd64`;
}
