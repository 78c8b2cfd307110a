/** Compares `installFlags` with the arguments of the k0s service, which `k0s install` writes in its own spelling. */
import { allFlagValues, flagNames, joinFlagValues, KUBELET_EXTRA_ARGS } from "../../model/machine/flags";
import { ENVIRONMENT_FLAGS } from "../host/unit-flags";
import { normalizeScalar } from "./config";

/** These flags configure `k0s install` itself, and never reach the service's arguments. */
const INSTALLER_FLAGS = [...ENVIRONMENT_FLAGS, "--force", "--start"];
/** k0s or pulumi-mke adds entries of its own to these lists. */
const SHARED_LISTS = [KUBELET_EXTRA_ARGS, "--logging", "--labels", "--taints"];
/** The probe cuts an argument off at such a value, because it may be a secret. A test compares this with probe.sh. */
const CUT_BY_PROBE =
    /--[a-z-]*(token|password|secret)[= ][^" ]|[A-Za-z0-9+/=]{200}|(?<![a-z0-9])[a-z0-9]{6}\.[a-z0-9]{16}(?![a-z0-9])/;

/** The names of the declared flags that the service lacks, or has with other values. */
export function findDifferingFlags(args: readonly string[], installFlags: readonly string[]): string[] {
    const actualFlags = joinFlagValues(args);
    return [...new Set(flagNames(installFlags))].filter((name) => {
        const values = allFlagValues(installFlags, name);
        if (INSTALLER_FLAGS.includes(name) || values.some((value) => CUT_BY_PROBE.test(`${name}=${value}`)))
            return false;
        const actual = entriesOf(allFlagValues(actualFlags, name));
        const matches = (declared: readonly string[]): boolean =>
            declared.every((entry) => actual.includes(entry)) &&
            (SHARED_LISTS.includes(name) || actual.every((entry) => declared.includes(entry)));
        // Of a repeated flag that is no list, k0s keeps the last value.
        return !matches(entriesOf(values)) && (name === KUBELET_EXTRA_ARGS || !matches(entriesOf(values.slice(-1))));
    });
}

function entriesOf(values: readonly string[]): string[] {
    return values
        .flatMap((value) => value.split(/[\s,"'[\]]+/))
        .filter((entry) => entry !== "")
        .map((entry) => entry.replace(/(^|=)(1|t|true)$/i, "$1true").replace(/(^|=)(0|f|false)$/i, "$1false"))
        .map(normalizeScalar);
}
