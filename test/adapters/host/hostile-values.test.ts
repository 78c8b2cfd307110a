import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "mocha";
import { SCRIPT_NAMES, type ScriptName, type ScriptVariables } from "../../../provider/adapters/host/script-protocol";
import { describeWithBothToolsets, runStepsInNamespace } from "../../world/support/namespace";
import { root } from "../../world/support/root";

/** Where a shell, or what a program of ours starts, takes one of them for more than a text, that file is there. */
const OWNED = "/run/owned";
const EVIL = [
    `$(echo x >>${OWNED})\`echo x >>${OWNED}\``,
    `';echo x >>${OWNED};'`,
    `";echo x >>${OWNED};"`,
    `\necho x >>${OWNED}\n`,
    `--help;echo x >>${OWNED}`,
];

/** What a program needs to get far enough; any other value is a word. */
const USUAL: ScriptVariables = {
    K0S: "/run/fake/k0s",
    DATA_DIR: "/var/lib/k0s",
    DATA_ENTRIES: "pki",
    PRESERVE_DIR: "/var/lib/preserved",
    KUBELET_ENTRIES: "pods",
    KUBELET_ROOT_DIR: "/var/lib/kubelet",
    DIRECTORY: "/var/lib/there",
    DIRECTORIES: "0755 /var/lib/made",
    EMPTY_DIRECTORY: "/var/lib/empty",
    FILE: "/var/lib/there/file",
    FILES: "/var/lib/there/file",
    TEMPORARY: "/var/lib/there/temporary",
    MARKER: "/etc/pulumi-mke/node.json",
    PROGRAM: "/run/fake/k0s",
    SERVICE: "k0sworker",
    ROLE: "worker",
    SCOPE: "all",
    OWNER: "0:0",
    OWNERS: "0600 0:0 /var/lib/there/file",
    MODE: "0600",
    CONTENT: "eA==",
    SIZE: "1",
    KEEP: "5",
    LIMIT: "1000",
    LINES_WANTED: "10",
    EXPIRY: "60",
    URL: "http://127.0.0.1:9/k0s",
};

const PREPARE = `mkdir -p /run/systemd/system /run/k0s /var/lib/there /var/lib/k0s/pki
for name in k0s systemctl semanage restorecon curl journalctl getent iptables ip6tables; do
    printf '#!/bin/sh\\ncat >/dev/null; echo LoadState=loaded\\n' >/run/fake/$name
    chmod +x /run/fake/$name
done
printf x >/var/lib/there/file; printf x >/var/lib/there/temporary`;

/** As each script says itself what goes in. A new one is tried by itself. */
function valuesOf(name: ScriptName): string[] {
    const text = readFileSync(join(root, "provider/adapters/host/scripts", `${name}.sh`), "utf8");
    const [, head = ""] = /^# in: ([^]*?)^# out:/m.exec(text) ?? [];
    return [...new Set(head.match(/\b[A-Z][A-Z0-9_]+\b/g) ?? [])].filter((value) => value !== "TAB");
}

/** The script's usual values, with each variable in turn replaced by each hostile text. */
function hostileValuesOf(name: ScriptName): ScriptVariables[] {
    const all = valuesOf(name);
    const usual = Object.fromEntries(all.map((value) => [value, USUAL[value] ?? "word"]));
    return all.flatMap((value) => {
        // Behind a path, too, where only such a one gets further.
        const start = /^\//.test(usual[value] ?? "") ? (usual[value] ?? "") : "";
        return EVIL.map((evil) => ({ ...usual, [value]: start + evil }));
    });
}

describeWithBothToolsets("script variables @long", () => {
    // It is a command, and meant to run.
    const programs = SCRIPT_NAMES.filter((name) => name !== "run-command" && valuesOf(name).length > 0);

    it("are found in the scripts' headers", () => assert.ok(programs.flatMap(hostileValuesOf).length > 200));

    // One namespace for all scripts would reach its time limit on a busy machine.
    for (const name of programs)
        it(`are never executed by a shell in ${name}, whatever they contain`, () => {
            const tried = hostileValuesOf(name);
            const inspect = `cat ${OWNED} 2>/dev/null || true; rm -f ${OWNED}`;
            const answers = runStepsInNamespace([
                PREPARE,
                ...tried.flatMap((values) => [[name, values] as const, inspect]),
            ]);
            tried.forEach((values, index) => {
                const [answer, owned] = answers.slice(1 + 2 * index);
                assert.equal(owned?.stdout, "", `${name} ran a value: ${JSON.stringify(values)}`);
                assert.doesNotMatch(answer?.stderr ?? "", /parameter not set/, `${name} needs more than it says`);
            });
        });
});
