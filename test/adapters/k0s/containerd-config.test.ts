import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { isManagedByK0s, parseRegistrySettings } from "../../../provider/adapters/k0s/containerd-config";

describe("registry settings of containerd", () => {
    it("are found in a drop-in: hosts directories, also several, and certificates of the old form", async () => {
        const text = `
# ca = "/no/comment.crt"
[plugins."io.containerd.cri.v1.images".registry]
config_path = "/etc/k0s/containerd.d/certs.d:/etc/docker/certs.d"
[plugins.'io.containerd.grpc.v1.cri'.registry.configs."r.example.com".tls]
  ca_file = '/etc/ssl/r.pem'
`;
        assert.deepEqual(await parseRegistrySettings("/etc/k0s/containerd.d/r.toml", text), {
            hasRegistries: true,
            hostsDirectories: ["/etc/k0s/containerd.d/certs.d", "/etc/docker/certs.d"],
            files: ["/etc/ssl/r.pem"],
        });
    });

    it("name certificates in a hosts.toml relative to it, in lists over lines too", async () => {
        const text = `server = "https://registry-1.docker.io"
[host."https://mirror.example.com:5000"]
  capabilities = ["pull", "resolve"]
  ca = "mirror.crt" # ours
  client = [
    ["client.cert", "client.key"],
    "/etc/ssl/both.pem",
  ]
`;
        const base = "/etc/containerd/certs.d/docker.io";
        assert.deepEqual((await parseRegistrySettings(`${base}/hosts.toml`, text)).files, [
            `${base}/mirror.crt`,
            `${base}/client.cert`,
            `${base}/client.key`,
            "/etc/ssl/both.pem",
        ]);
    });

    it("are not in a drop-in about something else", async () => {
        const text = "[plugins.'io.containerd.cri.v1.runtime']\n  enable_selinux = true\n";
        const { hasRegistries, syntaxErrorLine } = await parseRegistrySettings(
            "/etc/k0s/containerd.d/selinux.toml",
            text,
        );
        assert.deepEqual([hasRegistries, syntaxErrorLine], [false, undefined]);
    });

    it("are found however they are written: in dotted keys, inline tables and strings over lines", async () => {
        for (const text of [
            `plugins."io.containerd.cri.v1.images".registry.config_path = "/certs"`,
            `[plugins."io.containerd.cri.v1.images"]\nregistry = { "config_path" = '/certs' }`,
            `["plugins"."io.containerd.cri.v1.images"."registry"]\nconfig_path = """\n/certs"""`,
            `[plugins."io.containerd.cri.v1.images".registry]\nconfig_path = "/cert\\u0073" # "/no"`,
        ]) {
            const { hasRegistries, hostsDirectories } = await parseRegistrySettings("/r.toml", text);
            assert.deepEqual([hasRegistries, hostsDirectories], [true, ["/certs"]], text);
        }
    });

    it("are not matched inside string values", async () => {
        const text = `note = """\n[plugins.x.registry]\nconfig_path = "/certs"\n"""`;
        assert.equal((await parseRegistrySettings("/r.toml", text)).hasRegistries, false);
    });

    it("report only the line number for invalid TOML, not its content", async () => {
        const text = `[plugins.x.registry.configs."r".auth]\npassword = s3cret\n`;
        const settings = await parseRegistrySettings("/r.toml", text);
        assert.deepEqual(settings, { syntaxErrorLine: 2, hasRegistries: false, hostsDirectories: [], files: [] });
    });
});

describe("containerd's configuration", () => {
    it("counts as managed by k0s if its first line declares that", () => {
        assert.equal(isManagedByK0s("# k0s_managed=true\nversion = 3\n"), true);
        assert.equal(isManagedByK0s("version = 3\n# k0s_managed=true\n"), false);
    });
});
