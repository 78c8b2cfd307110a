import assert from "node:assert/strict";
import { it } from "mocha";
import { SshHostAssets } from "../../../provider/adapters/host/ssh-host-assets";
import { Deadline } from "../../../provider/basics/deadline";
import { describeWithBothToolsets, runInNamespace } from "../../world/support/namespace";

const row = (sources: Record<string, string>): string =>
    "quay.io/k0sproject/pause:3.10 application/vnd.oci.image.index.v1+json sha256:ee65 312.9 KiB linux/amd64 " +
    `io.cri-containerd.image=managed,io.cri-containerd.pinned=pinned,io.k0sproject.ocibundle-paths=${JSON.stringify(sources)} `;

describeWithBothToolsets("image bundles on a host", () => {
    it("counts a bundle as imported only if an image's label has its current modification time", async () => {
        const setup = `for name in 'a b' replaced new; do touch -d '2026-01-01T10:00:00Z' "/run/$name.tar"; done
cat >/run/fake/k0s <<'END OF K0S'
#!/bin/sh
[ "$*" = 'ctr images list' ] || exit 2
echo 'REF TYPE DIGEST SIZE PLATFORMS LABELS'
echo '${row({ "/run/a b.tar": "2026-01-01T12:00:00.987654321+02:00", "/run/replaced.tar": "2025-01-01T10:00:00Z" })}'
END OF K0S
chmod +x /run/fake/k0s`;
        const material = new SshHostAssets("host", async (name, values) =>
            Buffer.from(runInNamespace(name, values, setup, ":").stdout),
        );
        const paths = ["/run/replaced.tar", "/run/a b.tar", "/run/new.tar"];
        assert.deepEqual(await material.listImages("/run/fake/k0s", paths, Deadline.after(1000)), {
            names: ["quay.io/k0sproject/pause:3.10"],
            importedBundles: [paths[1]],
        });
    });

    it("reports containerd's CRI plugin as loaded, failed or unreachable", async () => {
        const statusWith = (commands: string) => {
            const setup = `cat >/run/fake/k0s <<'END OF K0S'
#!/bin/sh
[ "$*" = 'ctr plugins list' ] || exit 2
echo 'TYPE                     ID         PLATFORMS      STATUS    '
echo 'io.containerd.cri.v1     runtime    linux/amd64    ok        '
${commands}
END OF K0S
chmod +x /run/fake/k0s`;
            return new SshHostAssets("host", async (name, values) =>
                Buffer.from(runInNamespace(name, values, setup, ":").stdout),
            ).criStatus("/run/fake/k0s", Deadline.after(1000));
        };
        assert.equal(await statusWith("echo 'io.containerd.grpc.v1    cri        -              ok     '"), "loaded");
        assert.equal(await statusWith("echo 'io.containerd.grpc.v1    cri        -              error  '"), "failed");
        // `disabled_plugins` removes the row.
        assert.equal(await statusWith(":"), "failed");
        assert.equal(await statusWith("exit 1"), "unreachable");
    });

    it("uploads into the directory for partial files, and removes what a killed upload left there", () => {
        const partial = "/run/images/.pulumi-mke-partial";
        const setup = `mkdir -p ${partial}; : >${partial}/.pulumi-mke-upload-killed`;
        const { stdout: said, seen } = runInNamespace(
            "upload-begin",
            { FILE: "/run/images/a.tar" },
            setup,
            "find /run/images -type f",
        );
        assert.ok(said.startsWith(`${partial}/`), said);
        assert.deepEqual(seen, [said]);
    });
});
