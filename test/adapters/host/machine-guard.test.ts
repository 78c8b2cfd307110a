import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { MachineGuard, machineIdentityOf } from "../../../provider/adapters/host/machine-guard";
import { isReadOnlyScript, SCRIPT_NAMES, type ScriptVariables } from "../../../provider/adapters/host/script-protocol";
import type { RootShell } from "../../../provider/adapters/host/root-shell";
import { UnboundSshHost } from "../../../provider/adapters/host/ssh-host";
import type { SshEndpoint } from "../../../provider/adapters/ssh/endpoint";
import { Deadline } from "../../../provider/basics/deadline";
import { OtherMachineError } from "../../../provider/basics/errors";
import type { HostMarker } from "../../../provider/model/host";
import { MARKER_PATH } from "../../../provider/adapters/host/probe";
import { describeWithBothToolsets, runInNamespace } from "../../world/support/namespace";

const OUR_MARKER = JSON.stringify(
    { version: 1, owner: 'a "token": "x"', token: "t1", put: { token: "t9" } },
    undefined,
    2,
);

/** What the machine has, what was decided on, and whether a program changes something there. */
const CASES: readonly {
    readonly title: string;
    readonly id?: string;
    readonly marker?: string;
    readonly machine: { readonly machineId: string; readonly token?: string };
    readonly runs: boolean;
}[] = [
    { title: "the same machine without a marker", id: "m1", machine: { machineId: "m1", token: "" }, runs: true },
    {
        title: "the same machine and marker",
        id: "m1",
        marker: OUR_MARKER,
        machine: { machineId: "m1", token: "t1" },
        runs: true,
    },
    { title: "another machine", id: "m2", machine: { machineId: "m1", token: "" }, runs: false },
    {
        title: "another machine with a copied marker",
        id: "m2",
        marker: OUR_MARKER,
        machine: { machineId: "m1", token: "t1" },
        runs: false,
    },
    {
        title: "a machine without an id, with the marker",
        marker: OUR_MARKER,
        machine: { machineId: "", token: "t1" },
        runs: true,
    },
    {
        title: "a machine without an id, with another marker",
        marker: OUR_MARKER,
        machine: { machineId: "", token: "t2" },
        runs: false,
    },
    {
        title: "a machine without an id, where one was decided on",
        machine: { machineId: "m1", token: "" },
        runs: false,
    },
    {
        title: "a copy with the same id and no marker",
        id: "m1",
        machine: { machineId: "m1", token: "t1" },
        runs: false,
    },
    {
        title: "a machine that was marked meanwhile",
        id: "m1",
        marker: OUR_MARKER,
        machine: { machineId: "m1", token: "" },
        runs: false,
    },
    { title: "a helper, whoever marked it", id: "m1", marker: OUR_MARKER, machine: { machineId: "m1" }, runs: true },
];

describeWithBothToolsets("a script that changes a host", () => {
    for (const { title, id, marker, machine, runs } of CASES) {
        it(`${runs ? "runs on" : "does nothing on"} ${title}`, () => {
            const guard = new MachineGuard(machine);
            const {
                exitCode,
                stdout: said,
                seen,
            } = runInNamespace(
                "make-directories",
                { DIRECTORIES: "0755 /var/lib/made", ...guard.scriptVariables },
                `rm -f /etc/machine-id /var/lib/dbus/machine-id; mkdir -p /etc/pulumi-mke
                ${id === undefined ? "" : `echo ${id} >/etc/machine-id`}
                ${marker === undefined ? "" : `cat >${MARKER_PATH} <<'END OF MARKER'\n${marker}\nEND OF MARKER`}`,
                "ls -d /var/lib/made 2>/dev/null || true",
            );
            assert.deepEqual(seen, runs ? ["/var/lib/made"] : []);
            const check = (): void =>
                guard.throwOnMismatch(
                    { exitCode: exitCode ?? 0, stdout: Buffer.from(said), stderr: "" },
                    "making directories",
                    "10.0.0.1",
                );
            if (runs) return check();
            assert.throws(check, (error: Error) => error instanceof OtherMachineError);
        });
    }

    it("does not overwrite a marker that appeared after the probe, even just before the write", () => {
        const other = OUR_MARKER.replace("t1", "theirs");
        const { exitCode, seen } = runInNamespace(
            "write-file",
            {
                ...{ FILE: MARKER_PATH, MODE: "0600", CONTENT: Buffer.from("ours").toString("base64"), SIZE: "4" },
                ...new MachineGuard({ machineId: "", token: "" }).scriptVariables,
            },
            // Another one writes its marker while ours is being prepared: mktemp is the first thing that is done then.
            `mkdir -p /etc/pulumi-mke
            printf '#!/bin/sh\\nprintf %%s "$OTHER" >${MARKER_PATH}; exec /usr/bin/mktemp "$@"\\n' >/run/fake/mktemp
            chmod 755 /run/fake/mktemp; export OTHER='${other}'`,
            `grep -c theirs ${MARKER_PATH}; ls -A /etc/pulumi-mke`,
        );
        assert.equal(exitCode, 86);
        assert.deepEqual(seen, ["1", "node.json"]);
    });
});

describe("the guard of an operation", () => {
    const tokens = (guard: MachineGuard): string | undefined => guard.scriptVariables["ON_TOKENS"];

    it("tracks the markers that the operation writes", async () => {
        const guard = new MachineGuard(machineIdentityOf({ machineId: "m1", marker: undefined }));
        assert.equal(tokens(guard), "=");
        await guard.withTokenChange("t1", async () => assert.equal(tokens(guard), "=\n=t1"));
        assert.equal(tokens(guard), "=t1");
        await guard.withTokenChange("", async () => assert.equal(tokens(guard), "=t1\n="));
        assert.equal(tokens(guard), "=");
    });

    it("accepts both tokens if the outcome of a marker write is unknown", async () => {
        const guard = new MachineGuard({ machineId: "m1", token: "old" });
        await assert.rejects(
            guard.withTokenChange("t1", () => Promise.reject(new Error("cut off"))),
            /cut off/,
        );
        assert.equal(tokens(guard), "=old\n=t1");
    });

    it("reports the expected machine, the actual machine and the next step", () => {
        const guard = new MachineGuard({ machineId: "m1", token: "t1" });
        const found = (line: string) => (): void =>
            guard.throwOnMismatch({ exitCode: 86, stdout: Buffer.from(line), stderr: "" }, "stopping k0s", "10.0.0.1");
        assert.throws(
            found("another-machine\tm2\t\n"),
            /^OtherMachineError: stopping k0s on 10\.0\.0\.1: a different machine is at this address: machine m2\n {2}this operation was planned for machine m1\nThat machine was not changed\.\n[^]*#other-machine$/,
        );
        assert.throws(
            found("another-machine\tm1\tt2\n"),
            /a machine with the ownership ID t2[^]* one with the ownership ID t1/,
        );
        assert.throws(
            found("another-machine\tm1\t\n"),
            /a machine that no resource owns[^]* one with the ownership ID t1/,
        );
        assert.doesNotThrow(found("the program's own 86"));
    });

    it("is sent with every script that is not read-only", () => {
        assert.deepEqual(SCRIPT_NAMES.filter(isReadOnlyScript), [
            "probe",
            "read-files",
            "exists",
            "file-size",
            "sha256",
            "k0s-version",
            "service-state",
            "journal",
            "describe-files",
            "list-files",
            "list-images",
            "list-plugins",
            "list-listeners",
            "unknown-names",
            "check-flags",
            "sysinfo",
            "selinux-rules",
            "find-units",
            "maintenance-status",
            "resolve",
            "check-reset",
            "reboot-required",
            "volume-describe",
        ]);
    });
});

describeWithBothToolsets("the ownership marker", () => {
    it("is readable only by root, and is written under the guard", async () => {
        const sent: ScriptVariables[] = [];
        const shell = {
            run: async (_name: string, values: ScriptVariables) => {
                sent.push(values);
                return { exitCode: 0, stdout: Buffer.alloc(0), stderr: "" };
            },
        } as unknown as RootShell;
        const host = new UnboundSshHost("10.0.0.1", undefined as unknown as SshEndpoint, shell).bindToMachine({
            machineId: "m1",
            token: "",
        });
        await host.writeMarker(JSON.parse(OUR_MARKER) as HostMarker, Deadline.after(5000));
        const { FILE, MODE, ON_MACHINE, ON_TOKENS } = sent[0] ?? {};
        assert.deepEqual([FILE, MODE, ON_MACHINE, ON_TOKENS], [MARKER_PATH, "0600", "m1", "=\n=t1"]);
    });

    it("is unchanged if its replacement arrives incomplete", () => {
        const { exitCode, stderr, seen } = runInNamespace(
            "write-file",
            { FILE: MARKER_PATH, MODE: "0600", CONTENT: Buffer.from("hal").toString("base64"), SIZE: "4" },
            `mkdir -p /etc/pulumi-mke; printf whole >${MARKER_PATH}`,
            `cat ${MARKER_PATH}; echo; ls -A /etc/pulumi-mke`,
        );
        assert.equal(exitCode, 1);
        assert.match(stderr, /writing \/etc\/pulumi-mke\/node\.json failed; is the disk full\?/);
        assert.deepEqual(seen, ["whole", "node.json"]);
    });
});
