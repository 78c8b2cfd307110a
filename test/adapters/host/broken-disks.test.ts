import assert from "node:assert/strict";
import { it } from "mocha";
import type { ScriptName, ScriptVariables } from "../../../provider/adapters/host/script-protocol";
import { describeWithBothToolsets, runStepsInNamespace } from "../../world/support/namespace";

const CONTENT = "x".repeat(20_000);
const WRITING: readonly (readonly [ScriptName, ScriptVariables, (directory: string) => ScriptVariables])[] = [
    [
        "write-file",
        { MODE: "0600", CONTENT: Buffer.from(CONTENT).toString("base64"), SIZE: String(CONTENT.length) },
        (directory) => ({ FILE: `${directory}/file` }),
    ],
    ["download", { URL: "http://example.org/k0s", SHA256: "" }, (directory) => ({ FILE: `${directory}/k0s` })],
    [
        "backup",
        {
            K0S: "/run/fake/k0s",
            DATA_DIR: "/var/lib/k0s",
            NAME: "c3-before-add",
            KEEP: "5",
            BUNDLES: "include",
            FILES: "",
        },
        (directory) => ({ DIRECTORY: directory }),
    ],
];

/** How a disk takes nothing more, how it is mended, and what a person is told. */
const BROKEN: Readonly<Record<string, readonly [breaks: string, mends: string, told: RegExp]>> = {
    full: [
        "! cat /dev/zero >/srv/disk/filling 2>/dev/null",
        "rm /srv/disk/filling",
        /[Nn]o space left|is the disk full\?|MiB of free space|[Ff]ail(ed|ure) writing/,
    ],
    "read-only": ["mount -o remount,ro /srv/disk", "mount -o remount,rw /srv/disk", /[Rr]ead-only file system/],
};

const PREPARE = `mkdir -p /srv/disk /run/k0s /etc/k0s /run/content/pki
mount -t tmpfs -o size=64m tmpfs /srv/disk
mkdir -p /srv/disk/there
echo 'spec: {}' >/etc/k0s/k0s.yaml
printf 'StartupConfigPath: /etc/k0s/k0s.yaml\\n' >/run/k0s/k0s.yaml
echo x >/run/content/etcd-snapshot.db; echo x >/run/content/pki/ca.key; cp /etc/k0s/k0s.yaml /run/content
printf '#!/bin/sh\\ncd /run/content && tar -cf - * | gzip\\n' >/run/fake/k0s
cat >/run/fake/curl <<'EOT'
#!/bin/sh
while [ "$1" != --output ]; do shift; done
dd if=/dev/zero of="$2" bs=1000 count=20
EOT
chmod +x /run/fake/k0s /run/fake/curl`;

describeWithBothToolsets("a disk that rejects writes", () => {
    for (const [kind, [breaks, mends, told]] of Object.entries(BROKEN)) {
        it(`fails every writing script cleanly while it is ${kind}, and works after a repair`, () => {
            for (const [name, values, at] of WRITING) {
                const step = [name, { ...values, ...at("/srv/disk/there") }] as const;
                const look = "ls -A /srv/disk/there";
                const [, broken, left, , again, done] = runStepsInNamespace([
                    PREPARE + "\n" + breaks,
                    step,
                    look,
                    mends,
                    step,
                    look,
                ]);
                assert.notEqual(broken?.exitCode, 0, name);
                assert.match(broken?.stderr ?? "", told, name);
                assert.equal(left?.stdout, "", name);
                assert.equal(again?.exitCode, 0, `${name}: ${again?.stderr ?? ""}`);
                assert.equal(done?.stdout.trim().split("\n").length, 1, name);
            }
        });
    }
});
