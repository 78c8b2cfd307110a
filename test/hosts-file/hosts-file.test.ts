import assert from "node:assert/strict";
import Ajv from "ajv";
import { describe, it } from "mocha";
import { parse } from "yaml";
import { InputError } from "../../provider/basics/errors";
import { type HostsFile, hostsSchema, readHostsFile } from "../../provider/hosts-file";
import { newSshKey } from "../world/support/ssh-key";

const KEY = newSshKey();

function read(text: string): HostsFile {
    const readKey = (path: string): string => {
        if (path === "missing") throw Object.assign(new Error("no such file"), { code: "ENOENT" });
        return KEY;
    };
    const findFiles = (base: string) => [{ path: base === "plugins/" ? "cni" : "", mode: 0o755 }];
    return readHostsFile(text, { name: "hosts.yaml", readKey, findFiles, resolvePath: (path) => `/here/${path}` });
}

/** Places and words of all that is wrong. */
function mistakesIn(text: string): string[] {
    try {
        read(text);
        return [];
    } catch (error) {
        assert.ok(error instanceof InputError);
        return error.evidence.split("\n");
    }
}

const OWN = `
connection: { user: ops, keyPath: id }
cluster: { minControllers: 2 }
controllers:
  - 10.0.0.11
  - { name: second, host: 10.0.0.12, role: controller }
workers:
  - host: 10.0.0.21
    labels: { zone: a }
    connection: { port: 2222 }
`;

const K0SCTL = `
apiVersion: k0sctl.k0sproject.io/v1beta1
kind: Cluster
spec:
  hosts:
    - role: controller+worker
      ssh: { address: 10.0.0.11, user: ops, keyPath: ~/.ssh/id }
      installFlags: ["--labels=zone=a,disk=ssd", --debug]
      uploadBinary: true
    - role: worker
      hostname: w1
      noTaints: true
      ssh: { address: 10.0.0.21, port: 2222, bastion: { address: jump, keyPath: ~/.ssh/id } }
      environment: { HTTP_PROXY: http://proxy }
      hooks: { apply: { after: [uptime] } }
      files:
        - { src: images/bundle.tar, dstDir: /var/lib/k0s/images, perm: 0644 }
        - { data: a=1, dst: /etc/app.conf, user: app }
        - { src: "https://example.com/a", dstDir: /opt }
        - { src: "plugins/*", dstDir: /opt }
        - { src: a, dst: a }
  k0s: { version: 1.36.3+k0s.2, config: { spec: { telemetry: { enabled: false } } } }
`;

const MKE4 = `
apiVersion: mke.mirantis.com/v1
kind: MkeConfig
spec:
  hosts:
    - { role: controller+worker, ssh: { address: 10.0.0.11, keyPath: id } }
    - { role: worker, ssh: { address: 10.0.0.21, keyPath: id } }
  apiServer: { externalAddress: api.example.com }
`;

describe("a file of hosts", () => {
    it("gives each node what all have in common, its own inputs, and the controllers of the file", () => {
        const { nodes } = read(OWN);
        const cluster = {
            ...{ minControllers: 2, controllers: ["10.0.0.11", "10.0.0.12"] },
            connection: { user: "ops", privateKey: KEY },
        };
        const connection = { user: "ops", privateKey: KEY };
        assert.deepEqual(nodes, [
            { kind: "controller", name: "10.0.0.11", args: { host: "10.0.0.11", connection, cluster } },
            {
                kind: "controller",
                name: "second",
                args: { host: "10.0.0.12", role: "controller", connection, cluster },
            },
            {
                kind: "worker",
                name: "10.0.0.21",
                args: { host: "10.0.0.21", labels: { zone: "a" }, connection: { ...connection, port: 2222 }, cluster },
            },
        ]);
    });

    it("may be k0sctl's, whose words become inputs or are left with a reason", () => {
        const { nodes, warnings } = read(K0SCTL);
        const [c1, w1] = nodes;
        assert.deepEqual(
            [c1?.args["labels"], c1?.args["installFlags"], c1?.args["k0s"]],
            [{ zone: "a", disk: "ssd" }, ["--debug"], { version: "v1.36.3+k0s.2" }],
        );
        assert.deepEqual(w1?.args["connection"], { port: 2222, proxy: { host: "jump", privateKey: KEY } });
        assert.deepEqual([w1.name, w1.args["nodeName"], w1.args["installFlags"]], ["w1", "w1", ["--no-taints"]]);
        const onLine = (line: number): string =>
            warnings
                .filter((one) => one.line === line)
                .map(({ message }) => message)
                .join();
        assert.match(onLine(9), /^uploadBinary is not needed/);
        assert.deepEqual(w1.args["environment"], { HTTP_PROXY: "http://proxy" });
        assert.deepEqual(w1.args["files"], {
            "/var/lib/k0s/images/bundle.tar": { source: "/here/images/bundle.tar", mode: "0644" },
            "/etc/app.conf": { content: "a=1", mode: "0644", owner: "app" },
            "/opt/cni": { source: "/here/plugins/cni", mode: "0755" },
        });
        assert.match(onLine(15), /^hooks /);
        assert.match(onLine(18), /^files: \/etc\/app.conf gets mode 0644/);
        assert.match(onLine(19), /^files: https:\/\/example.com\/a is skipped/);
        assert.match(onLine(21), /^files: a is skipped .* not an absolute path/);
        assert.match(onLine(22), /^config is not converted/);
    });

    it("may be mkectl's", () => {
        const { nodes, warnings } = read(MKE4);
        assert.deepEqual(
            nodes.map(({ kind, args }) => [kind, args.host]),
            [
                ["controller", "10.0.0.11"],
                ["worker", "10.0.0.21"],
            ],
        );
        assert.deepEqual(
            warnings.map(({ message }) => message),
            ["apiServer: not converted; mkectl still applies these settings"],
        );
    });

    const wrong: readonly (readonly [what: string, text: string, mistakes: readonly RegExp[]])[] = [
        ["no YAML", "controllers:\n  - [10.0.0.1\n", [/^hosts\.yaml:\d+:\d+: \w/]],
        ["nothing", "", [/^hosts\.yaml:1:1: the file lists no hosts$/]],
        [
            "no such section",
            "controler:\n  - 10.0.0.1\n",
            [/^hosts\.yaml:1:1: controler is not an input; did you mean controllers\?/],
        ],
        [
            "wrong inputs, each at its place",
            "connection: { port: ssh }\ncontrollers:\n  - host: 10.0.0.1\n    labels: [a]\n  - role: controller\n",
            [
                /^hosts\.yaml:1:15: connection\.port must be a number/,
                /^hosts\.yaml:4:5: labels must be a map/,
                /^hosts\.yaml:5:5: host is required/,
            ],
        ],
        [
            "a host twice",
            "controllers: [10.0.0.1]\nworkers:\n  - 10.0.0.1\n",
            [/^hosts\.yaml:3:5: host is already listed on line 1/],
        ],
        [
            "two spellings of one address",
            'controllers: ["fd00::1", A.example]\nworkers:\n  - "FD00:0:0::01"\n  - a.example\n',
            [/^hosts\.yaml:3:5: host is already listed on line 1/, /^hosts\.yaml:4:5: host is already listed/],
        ],
        [
            "a key that is not there",
            "connection:\n  keyPath: missing\ncontrollers: [10.0.0.1]\n",
            [/^hosts\.yaml:2:3: keyPath cannot be read: ENOENT \(missing\)$/],
        ],
        [
            "a wrong port in k0sctl's words",
            K0SCTL.replace("port: 2222", "port: 0"),
            [/^hosts\.yaml:13:34: connection\.port must be a port/],
        ],
    ];
    for (const [what, text, expected] of wrong) {
        it(`is refused for ${what}`, () => {
            const found = mistakesIn(text);
            for (const mistake of expected)
                assert.ok(
                    found.some((one) => mistake.test(one)),
                    found.join("\n"),
                );
        });
    }

    it("never repeats a secret", () => {
        const found = mistakesIn('connection:\n  password: "hunter2\ncontrollers: [10.0.0.1]\n').join("\n");
        assert.doesNotMatch(found, /hunter2/);
        const typed = mistakesIn("connection: { privateKey: hunter2 }\ncontrollers: [10.0.0.1]\n");
        assert.equal(typed.length, 1);
        assert.doesNotMatch(typed.join(), /hunter2/);
    });
});

describe("the schema of hosts.yaml", () => {
    const validate = new Ajv().compile(hostsSchema());

    it("accepts what the parser accepts", () => {
        assert.ok(validate(parse(OWN)), JSON.stringify(validate.errors));
    });

    for (const text of [
        "controler: [10.0.0.1]",
        "controllers: [{ host: 10.0.0.1, lables: { a: b } }]",
        "controllers: [{ role: controller }]",
        "controllers: [{ host: 10.0.0.1, defaults: v1 }]",
        "controllers: [{ host: 10.0.0.1, drain: { onFailure: continue } }]",
        "workers: [{ host: 10.0.0.1, backup: { skip: true } }]",
        "connection: { port: ssh }\ncontrollers: [10.0.0.1]",
    ]) {
        it(`refuses, as the parser does: ${text.replace("\n", ", ")}`, () => {
            assert.equal(validate(parse(text)), false);
            assert.notDeepEqual(mistakesIn(text), []);
        });
    }
});
