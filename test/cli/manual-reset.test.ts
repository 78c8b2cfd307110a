import assert from "node:assert/strict";
import { before, describe, it } from "mocha";
import { readSection, standaloneSection } from "../../cli/runbook";
import { TOPICS } from "../../provider/basics/topics";
import { runStepsInNamespace, requireNamespaces } from "../world/support/namespace";
import { readResetFunction } from "../world/support/runbook-functions";

/** A volume behind a symlinked data directory, and a stopped k0s whose reset deletes through every mount. */
const NODE = `
fake() { printf '#!/bin/sh\\n%s\\n' "$2" >"/run/fake/$1"; chmod +x "/run/fake/$1"; hash -r; }
fake k0s '[ "$1" = reset ] && rm -rf "/srv/my k0s"'
rmdir /var/lib/k0s; mkdir '/srv/my k0s' /srv/volume; ln -s '/srv/my k0s' /var/lib/k0s
V='/var/lib/k0s/volumes/a b'
mkdir -p "$V"; touch /var/lib/k0s/kubelet.conf /srv/volume/data
mount --bind /srv/volume "$V"`;

/** The command's result, then what the volume and the data directory contain. */
function outcome(prepare: string, command = "reset_k0s"): string {
    const check = `${command} && echo reset || echo failed; ls /srv/volume; ls /var/lib/k0s/`;
    const said = runStepsInNamespace([NODE, prepare, readResetFunction(), check]).at(-1)?.stdout ?? "";
    return said.trim().replaceAll("\n", " ");
}

describe("the runbook's manual reset", () => {
    it("replaces every bare k0s reset, and is printed with its warning before it is used", () => {
        for (const topic of TOPICS) assert.doesNotMatch(readSection(topic), /^k0s reset/m, topic);
        assert.match(standaloneSection("foreign-cluster"), /\*\*A reset erases[^]*^reset_k0s\(\)[^]*^reset_k0s$/m);
        assert.ok(standaloneSection("foreign-cluster").includes(readResetFunction()));
        assert.equal(standaloneSection("lock-held"), readSection("lock-held"));
    });

    describe("behind a symlinked data directory", () => {
        before(requireNamespaces);

        it("keeps a volume that a bare reset erases", () => {
            assert.equal(outcome("", "k0s reset"), "failed volumes");
            assert.equal(outcome(""), "reset data");
        });

        it("unmounts stacked and busy mounts", () => {
            assert.equal(outcome('mount --bind /srv/volume "$V"; exec 7<"$V/data"'), "reset data");
        });

        it("deletes nothing if a mount remains or k0s is running", () => {
            assert.equal(outcome("fake umount true"), "failed data kubelet.conf volumes");
            assert.equal(outcome("fake k0s true"), "failed data kubelet.conf volumes");
        });
    });
});
