/** What BusyBox, musl and uutils do differently from GNU's tools and util-linux. */
import assert from "node:assert/strict";
import { before, describe, it } from "mocha";
import { diagnoseRootFailure } from "../../../provider/adapters/host/root-failure";
import { resetScriptVariables } from "../../../provider/adapters/host/script-variables";
import { installUutilsRm } from "../../world/support/alpine-tools";
import {
    describeWithBothToolsets,
    requireNamespaces,
    runInNamespace,
    runStepsInNamespace,
} from "../../world/support/namespace";

describeWithBothToolsets("host scripts whose tools differ between distributions", () => {
    it("write a file once another process has unlocked its directory", () => {
        const { exitCode, stderr, seen } = runInNamespace(
            "write-file",
            { FILE: "/srv/marker", MODE: "0600", CONTENT: btoa("new"), SIZE: "3" },
            `flock /srv sh -c ': >/run/locked; sleep 1; echo old >/srv/marker' >/dev/null 2>&1 &
            until [ -e /run/locked ]; do sleep 0.01; done`,
            "wait; cat /srv/marker",
        );
        assert.deepEqual([exitCode, stderr, seen], [0, "", ["new"]]);
    });

    it("resolve a name, and pass none as an option", () => {
        const { stdout } = runInNamespace(
            "resolve",
            { NAMES: "--version\nbalancer.test" },
            "echo '127.0.0.9 balancer.test' >/run/hosts; mount --bind /run/hosts /etc/hosts",
            "",
        );
        assert.equal(stdout, "balancer.test 127.0.0.9\n");
    });

    it("delete kube-router's route, keep the bridge's, and succeed if it is gone already", () => {
        const deletion = ["delete-pod-routes", { CIDRS: "10.244.1.0/24" }] as const;
        const [, first, second, routes] = runStepsInNamespace(
            [
                "ip link set lo up; ip route add 10.244.1.0/24 dev lo proto kernel; ip route add 10.244.1.0/24 dev lo proto 17 metric 5",
                deletion,
                deletion,
                "ip route show",
            ],
            { isolatesNetwork: true },
        );
        assert.deepEqual([first?.exitCode, second?.exitCode], [0, 0]);
        assert.match(routes?.stdout ?? "", /^10\.244\.1\.0\/24 dev lo proto kernel scope link *\n$/);
    });

    for (const [rm, install] of [
        ["their own rm", ""],
        ["the rm of uutils", installUutilsRm("/run/fake")],
    ] as const)
        it(`delete nothing on a file system that is mounted during a cleanup, with ${rm}`, () => {
            // The mount appears after the script has unmounted everything: in its first `find` or `rm` on the directory.
            const mountOnFirstCall = `mkdir /run/late; PATH=/run/late:$PATH
for name in find rm; do cat >/run/late/$name <<'END OF WRAPPER'
#!/bin/sh
PATH=\${PATH#/run/late:}
case $* in */var/lib/k0s*) [ -e /run/mounted ] || { : >/run/mounted; mount -o bind /srv /var/lib/k0s/bin/late; } ;; esac
exec "\${0##*/}" "$@"
END OF WRAPPER
done; chmod +x /run/late/*`;
            const { stdout, seen } = runInNamespace(
                "clean-up",
                { K0S: "", ...resetScriptVariables({ dataDir: "/var/lib/k0s", disposable: [] }, "here") },
                `echo precious >/srv/file; mkdir -p /var/lib/k0s/bin/late /var/lib/k0s/etcd/a/b\n${install}\n${mountOnFirstCall}`,
                "ls /srv /var/lib/k0s",
            );
            assert.deepEqual([stdout, seen], ["/var/lib/k0s\n", ["/srv:", "file", "/var/lib/k0s:", "bin"]]);
        });
});

describe("discarding a volume's copy with the rm of uutils", () => {
    before(requireNamespaces);

    it("deletes nothing on a file system that is mounted below it", () => {
        const values = { DIRECTORY: "/var/lib/volume", ID: "u" };
        const [, , , discard, left] = runStepsInNamespace([
            installUutilsRm("/run/fake"),
            ["volume-copy", { ...values, ACTION: "reserve" }],
            "echo precious >/srv/file; mkdir -p /var/lib/volume/a/disk; mount --bind /srv /var/lib/volume/a/disk",
            ["volume-copy", { ...values, ACTION: "discard" }],
            "ls /srv",
        ]);
        assert.deepEqual([discard?.exitCode === 0, left?.stdout], [false, "file\n"]);
    });
});

describe("the advice after sudo-rs has refused a login", () => {
    for (const [stderr, advice] of [
        ["sudo: interactive authentication is required", /connection\.sudoPassword/],
        ["sudo-rs: Interaction is required", /connection\.sudoPassword/],
        ["sudo: Account or password is expired, reset your password and try again", /chage/],
        ["sudo-rs: Password expired, contact your system administrator", /chage/],
        ["sudo-rs: 'sh': command not found", /secure_path/],
    ] as const)
        it(`fits "${stderr}"`, () => {
            assert.match(diagnoseRootFailure({ user: "ubuntu", access: "sudo", exitCode: 1, stderr }).advice, advice);
        });
});
