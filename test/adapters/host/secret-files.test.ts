import assert from "node:assert/strict";
import { readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { before, describe, it } from "mocha";
import type { ScriptName, ScriptVariables } from "../../../provider/adapters/host/script-protocol";
import { runStepsInNamespace, requireNamespaces } from "../../world/support/namespace";
import { describeOverSshd, soon } from "./over-sshd";

/** Programs that write what may be secret, and where. */
const WRITING: readonly (readonly [ScriptName, ScriptVariables])[] = [
    ["write-file", { FILE: "/srv/there/file", MODE: "0600", CONTENT: "c2VjcmV0", SIZE: "6" }],
    [
        "backup",
        {
            ...{ K0S: "/run/fake/k0s", DATA_DIR: "/var/lib/k0s", DIRECTORY: "/srv/there/backups" },
            ...{ NAME: "c3-before-add", KEEP: "5", BUNDLES: "include", FILES: "/etc/k0s/key" },
        },
    ],
];

/** Before and after each program that is started, somebody else looks for files that have something in them. */
const WATCH = `mkdir -p /srv/there /run/k0s /etc/k0s /run/content/pki
cat >/run/look <<'EOT'
#!/bin/sh
setpriv --reuid=65534 --regid=65534 --clear-groups find /srv/there -type f -size +0 -readable 2>/dev/null >>/run/seen || true
EOT
: >/run/seen; chmod 666 /run/seen; chmod +x /run/look
for name in base64 chown chmod mv cp tar gzip head tail sync stat mktemp wc; do
    printf '#!/bin/sh\\n/run/look\\n%s "$@"\\ncode=$?\\n/run/look\\nexit $code\\n' "$(command -v $name)" >/run/fake/$name
done
printf '#!/bin/sh\\n/run/look; cd /run/content && /usr/bin/tar -cf - * | /usr/bin/gzip; /run/look\\n' >/run/fake/k0s
chmod +x /run/fake/*
echo x >/run/content/etcd-snapshot.db; echo x >/run/content/pki/ca.key; echo 'spec: {}' >/etc/k0s/k0s.yaml
cp /etc/k0s/k0s.yaml /run/content; echo secret >/etc/k0s/key
printf 'StartupConfigPath: /etc/k0s/k0s.yaml\\n' >/run/k0s/k0s.yaml`;

describe("a file with secrets", () => {
    before(requireNamespaces);

    it("is never readable by other users while it is written", () => {
        for (const step of WRITING) {
            const [, answer, seen] = runStepsInNamespace([WATCH, step, "cat /run/seen"]);
            assert.deepEqual([answer?.exitCode, answer?.stderr, seen?.stdout], [0, "", ""]);
        }
        const [, , seen] = runStepsInNamespace([
            WATCH,
            "echo x >/srv/there/file; mv /srv/there/file /srv/there/other",
            "cat /run/seen",
        ]);
        assert.match(seen?.stdout ?? "", /\/srv\/there\/file/, "the watch sees");
    });

    it("is not printed if its size cannot be determined", () => {
        const [, answer] = runStepsInNamespace([
            "printf '#!/bin/sh\\nexit 137\\n' >/run/fake/wc; chmod +x /run/fake/wc; echo secret >/run/key",
            ["read-files", { FILES: "/run/key", LIMIT: "1000" }],
        ]);
        assert.match(answer?.stdout ?? "", /^failed [^\n]*\n$/);
    });
});

describeOverSshd("a file with secrets over a real sshd", (scene) => {
    it("is readable only by root during the upload, even if it replaces a world-readable file", async () => {
        const path = join(scene.directory, "key");
        writeFileSync(path, "old", { mode: 0o644 });
        const modes: number[] = [];
        async function* slowly(): AsyncGenerator<Buffer> {
            yield Buffer.from("secret");
            for (let size = 0; size === 0;) {
                const arriving = readdirSync(scene.directory).filter((name) => name !== "key");
                const found = arriving.map((name) => statSync(join(scene.directory, name)));
                size = found[0]?.size ?? 0;
                modes.push(...found.map(({ mode }) => mode & 0o777));
                await new Promise((resolve) => setTimeout(resolve, 10));
            }
            yield Buffer.from(" more");
        }
        const file = { path, mode: 0o600, user: "0", group: "0", isNew: false };
        await scene.host.putFile(file, Readable.from(slowly()), {}, soon());
        assert.deepEqual([...new Set(modes)], [0o600]);
        assert.equal(statSync(path).mode & 0o777, 0o600);
    });
});
