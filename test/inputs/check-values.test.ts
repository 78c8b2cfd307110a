import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { textLog } from "../../provider/basics/log";
import { check } from "../../provider/inputs/check";
import { diff } from "../../provider/state/diff";
import { type RawObject, UNKNOWN } from "../../provider/model/raw-object";
import { checkedInputs, checkFailures, MINIMAL_INPUTS, storedOutputs } from "../world/support/node-builders";
import { newSshKey } from "../world/support/ssh-key";

const PUBLIC_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGVtcHR5ZW1wdHllbXB0eWVtcHR5ZW1wdHllbXB0eWVt";

describe("check of private keys", () => {
    const reasonFor = (connection: RawObject): string | undefined =>
        checkFailures({ connection })["connection.privateKey"];
    const pem = (passphrase?: string): string =>
        generateKeyPairSync("rsa", {
            modulusLength: 2048,
            publicKeyEncoding: { type: "spki", format: "pem" },
            privateKeyEncoding:
                passphrase === undefined
                    ? { type: "pkcs8", format: "pem" }
                    : { type: "pkcs8", format: "pem", cipher: "aes-256-cbc", passphrase },
        }).privateKey;

    it("accepts PEM and OpenSSH keys, encrypted ones with their passphrase", () => {
        for (const privateKey of [pem(), newSshKey()]) assert.equal(reasonFor({ privateKey }), undefined);
        for (const privateKey of [pem("p"), newSshKey("p")]) {
            assert.equal(reasonFor({ privateKey, privateKeyPassword: "p" }), undefined);
        }
    });

    it("asks for the passphrase of an encrypted key", () => {
        for (const privateKey of [pem("p"), newSshKey("p")])
            assert.match(reasonFor({ privateKey }) ?? "", /is encrypted/);
    });

    it("says what was given instead of a key", () => {
        assert.match(reasonFor({ privateKey: PUBLIC_KEY }) ?? "", /public key/);
        assert.match(reasonFor({ privateKey: "~/.ssh/id_ed25519" }) ?? "", /path/);
        assert.match(reasonFor({ privateKey: newSshKey().slice(0, 200) }) ?? "", /is truncated/);
        assert.match(reasonFor({ privateKey: "" }) ?? "", /empty/);
    });

    it("misses the key that a passphrase belongs to", () => {
        assert.deepEqual(Object.keys(checkFailures({ connection: { privateKeyPassword: "p" } })), [
            "connection.privateKeyPassword",
        ]);
    });
});

describe("check of the SSH user", () => {
    it("accepts a user of a directory domain, but no address or password", () => {
        assert.deepEqual(checkFailures({ connection: { user: "deploy@corp.example" } }), {});
        for (const user of ["root@10.0.0.1", "root:secret@corp", "@corp", "deploy@"])
            assert.deepEqual(Object.keys(checkFailures({ connection: { user } })), ["connection.user"], user);
    });
});

describe("check of the environment", () => {
    it("accepts what a service can be given, and leaves it as it is", () => {
        const environment = { HTTP_PROXY: "http://user:p4ss@10.0.0.1:3128", _x1: "", QUOTED: '"a" $b \\' };
        assert.deepEqual(checkFailures({ environment }), {});
        assert.deepEqual(checkedInputs({ environment })["environment"], environment);
        assert.deepEqual(checkedInputs()["environment"], {});
    });

    it("refuses other names, and lines, without a value in its words", () => {
        const secret = "first\nsecond";
        assert.match(
            checkFailures({ environment: { "1X": "a" } })["environment"] ?? "",
            /"1X", which is not a valid variable name/,
        );
        const reason = checkFailures({ environment: { TOKEN: secret } })['environment["TOKEN"]'] ?? "";
        assert.match(reason, /single line/);
        assert.doesNotMatch(reason, /first|second/);
    });

    it("is followed by an update that names the variable and not its value", () => {
        const lines: string[] = [];
        const news = checkedInputs({ environment: { HTTP_PROXY: "http://new" } });
        const result = diff(
            storedOutputs(),
            news,
            textLog((text) => lines.push(text)),
        );
        assert.deepEqual([result.changes, result.replaces], [true, []]);
        assert.deepEqual(lines, ["will be updated: environment.HTTP_PROXY changed"]);
    });
});

describe("check of files", () => {
    const reasonFor = (path: string, file: RawObject = { content: "" }, more: RawObject = {}): string | undefined =>
        Object.values(checkFailures({ files: { [path]: file }, ...more }))[0];

    it("lets them lie wherever nobody else has its own", () => {
        const paths = [
            "/etc/app/key",
            "/var/lib/k0s/images/a.tar",
            "/var/lib/k0s/manifests/app/a.yaml",
            "/etc/k0s/audit.yaml",
            "/var/lib/k0s/encryption.cfg",
        ];
        for (const path of paths) assert.equal(reasonFor(path), undefined, path);
        const { files } = checkedInputs({ files: { "/a": { source: "/b" } } });
        assert.deepEqual(files, { "/a": { source: "/b", mode: "0600", owner: "root", group: "root" } });
    });

    for (const [path, reason] of [
        ["etc/app", /absolute path/],
        ["/usr/local/bin/k0s", /is the k0s binary/],
        ["/etc/k0s/k0s.yaml", /k0sConfig/],
        ["/etc/k0s/k0stoken", /join token/],
        ["/etc/pulumi-mke/node.json", /is reserved for pulumi-mke/],
        ["/etc/systemd/system/k0sworker.service", /is k0s's service/],
        ["/etc/systemd/system/k0sworker.service.d/env.conf", /environment/],
        ["/var/lib/k0s/pki/ca.crt", /is inside dataDir, where pki belongs to k0s/],
        ["/var/lib/k0s/images", /is inside dataDir/],
        ["/srv/kubelet/config", /is inside kubeletRootDir/],
        ["/run/app", /does not survive a reboot/],
    ] as const) {
        it(`refuses ${path}`, () => {
            assert.match(reasonFor(path, { content: "" }, { kubeletRootDir: "/srv/kubelet" }) ?? "", reason);
        });
    }

    it("wants one origin, an octal mode in quotes, and no file in a file", () => {
        assert.match(reasonFor("/a", {}) ?? "", /needs source or content/);
        assert.match(reasonFor("/a", { content: "", source: "/b" }) ?? "", /cannot have both/);
        assert.match(reasonFor("/a", { content: "", sha256: "a".repeat(64) }) ?? "", /requires source/);
        assert.match(reasonFor("/a", { content: "", mode: 0o644 }) ?? "", /must be a string/);
        assert.match(reasonFor("/a", { content: "", mode: "644" }) ?? "", /octal number in quotes/);
        assert.deepEqual(Object.keys(checkFailures({ files: { "/a": { content: "" }, "/a/b": { content: "" } } })), [
            'files["/a/b"]',
        ]);
    });
});

describe("check of values that are not known yet", () => {
    it("leaves them untouched at any depth", () => {
        const given = {
            host: UNKNOWN,
            connection: { privateKey: UNKNOWN, proxy: UNKNOWN, port: UNKNOWN },
            cluster: { controllers: [{ host: UNKNOWN }, UNKNOWN], minControllers: UNKNOWN },
            labels: { zone: UNKNOWN },
            installFlags: [UNKNOWN],
            triggers: [{ a: [UNKNOWN] }],
            k0sConfig: { spec: { api: { sans: [UNKNOWN] } } },
            role: UNKNOWN,
            drain: UNKNOWN,
        };
        const { inputs, failures } = check("controller", { ...MINIMAL_INPUTS, ...given });
        assert.deepEqual(failures, []);
        const defaults = { user: "root", port: 22, dialErrorLimit: 10, perDialTimeout: 15 };
        assert.deepEqual(inputs["connection"], { ...defaults, ...given.connection });
        assert.deepEqual((inputs["cluster"] as RawObject)["controllers"], [{ host: UNKNOWN }, UNKNOWN]);
        for (const name of ["host", "labels", "installFlags", "triggers", "k0sConfig", "role", "drain"] as const) {
            assert.deepEqual(inputs[name], given[name]);
        }
    });

    it("takes no two of them for the same directory", () => {
        assert.deepEqual(checkFailures({ dataDir: UNKNOWN, kubeletRootDir: UNKNOWN }), {});
        assert.deepEqual(checkFailures({ dataDir: UNKNOWN, k0s: { installPath: UNKNOWN } }), {});
    });

    it("accepts any top-level input that is not known", () => {
        for (const name of Object.keys(checkedInputs())) assert.deepEqual(checkFailures({ [name]: UNKNOWN }), {});
    });
});

describe("check of values of any kind", () => {
    it("answers them as they come back from state, in which they would change for ever otherwise", () => {
        const triggers = [-0, { kept: 1, dropped: undefined }, [null, "a"]];
        const inputs = checkedInputs({ triggers });
        assert.deepEqual(inputs["triggers"], [0, { kept: 1 }, [null, "a"]]);
        assert.equal(diff(storedOutputs(inputs), inputs).changes, false);
    });

    it("keeps nothing as an entry of triggers, and names it in every other list", () => {
        assert.deepEqual(checkedInputs({ triggers: [null, undefined, "a"] })["triggers"], [null, null, "a"]);
        assert.deepEqual(
            checkFailures({
                taints: ["a:NoSchedule", null],
                hooks: { beforeAdd: [undefined] },
                cluster: { controllers: [undefined, { host: "10.0.0.11" }] },
            }),
            {
                "taints[1]": "must be a string, got nothing",
                "hooks.beforeAdd[0]": "must be a string, got nothing",
                "cluster.controllers[0]": "must be a string, got nothing",
            },
        );
    });

    it("refuses numbers that state cannot keep, at any depth", () => {
        for (const odd of [NaN, -Infinity]) {
            assert.match(checkFailures({ triggers: [{ a: [odd] }] })["triggers[0]"] ?? "", /finite numbers/);
            assert.match(
                checkFailures({ k0sConfig: { spec: { a: odd } } })['k0sConfig["spec"]'] ?? "",
                /finite numbers/,
            );
        }
    });
});

describe("check never", () => {
    const SECRET = "s3cr3t-hunter2";

    it("repeats what may be a secret", () => {
        const login = {
            privateKey: SECRET,
            privateKeyPassword: 5,
            password: [SECRET],
            sudoPassword: { a: SECRET },
            hostKey: SECRET,
        };
        const { failures } = check("controller", {
            ...MINIMAL_INPUTS,
            host: `root:${SECRET}@10.0.0.1`,
            connection: { ...login, user: `root:${SECRET} x`, pasword: SECRET, proxy: { host: "b", ...login } },
            cluster: { controllers: [{ host: "a", connection: login }] },
            installFlags: [`--token-file=${SECRET}`, `--force=${SECRET}`, SECRET],
            k0s: { downloadUrl: `ftp://u:${SECRET}@a/` },
            k0sConfig: SECRET,
            labels: { a: `${SECRET} ${SECRET}` },
            triggers: SECRET,
        });
        assert.ok(failures.length > 15);
        assert.doesNotMatch(JSON.stringify(failures), /hunter2/);
    });

    it("throws, whatever it is given", () => {
        const values = [
            null,
            0,
            -1,
            NaN,
            "",
            "\0",
            "a".repeat(100_000),
            true,
            [],
            [[]],
            {},
            { a: { b: null } },
            [null],
            [{}],
        ];
        for (const name of [
            ...Object.keys(checkedInputs()),
            "k0sConfig",
            "nodeName",
            "privateAddress",
            "kubeletRootDir",
        ]) {
            for (const value of values) {
                const { inputs, failures } = check("controller", { ...MINIMAL_INPUTS, [name]: value });
                assert.ok(Array.isArray(failures));
                assert.doesNotThrow(() => JSON.stringify(inputs));
            }
        }
    });
});
