import assert from "node:assert/strict";
import { it } from "mocha";
import { parseHostProbe, parseScopedProbe } from "../../../provider/adapters/host/probe";
import { findDifferingFlags } from "../../../provider/decide/declared/flags";
import { findStartProblems } from "../../../provider/decide/host/next-start";
import { describeWithBothToolsets, runStepsInNamespace } from "../../world/support/namespace";

const K0S = "/srv/bin/k0s";
const UNIT = "/etc/systemd/system/k0scontroller.service";
const SCRIPT = "/etc/init.d/k0scontroller";
const CONFIG = "/etc/k0s/k0s.yaml";
const PROBE = ["probe", { DATA_DIR: "/var/lib/k0s", K0S, KUBELET_ROOT_DIR: "", MARKER: "/etc/none" }] as const;
const STATUS = `{"Version":"v1.36.3+k0s.2","Pid":%s,"PPid":1,"Role":"controller","Workloads":false,"SingleNode":false,"K0sVars":{"InvocationID":"a","DataDir":"/var/lib/k0s"}}`;

/**
 * A running controller. Its k0s is a copy of the shell, so each subcommand is a script in the working directory. `started`
 * creates the status socket, as a start of k0s does.
 */
const RUNNING = `mkdir -p /srv/bin /run/k0s /etc/k0s /var/lib/k0s/pki/etcd /var/lib/k0s/etcd/member/snap; cd /srv
cp /bin/sh ${K0S}
echo 'sleep 300; :' >controller
echo 'echo version >>/run/ran; echo v1.36.3+k0s.2' >version
echo 'echo validate >>/run/ran; grep -q "^spec: {}" "$3"' >config
echo 'spec: {}' >${CONFIG}
(cd /var/lib/k0s && touch etcd/member/snap/db pki/ca.key pki/sa.key pki/sa.pub pki/etcd/ca.crt pki/etcd/ca.key)
${K0S} controller --config=${CONFIG} '--kubelet-extra-args=--a=1 --b-token=s3cret' --labels=a=b </dev/null >/dev/null 2>&1 &
pid=$!
until [ /proc/$pid/exe -ef ${K0S} ]; do :; done
printf '#!/bin/sh\\ncat /run/status\\n' >/run/fake/curl
printf '${STATUS}' $pid >/run/status
chmod +x /run/fake/curl
started() {
    rm -f /run/k0s/status.sock
    "${process.execPath}" -e 'require("net").createServer().listen("/run/k0s/status.sock", () => process.kill(process.pid, 9))' || true
}`;

const SYSTEMD = `mkdir -p /run/systemd/system ${UNIT}.d
cat >/run/fake/systemctl <<'END'
#!/bin/sh
. /run/unit
[ -z "$loaded" ] || case $* in *ExecStart*) echo "ExecStart={ path=${K0S} ; argv[]=${K0S} $loaded ; ignore_errors=no }" ;; esac
printf 'LoadState=%s\\nUnitFileState=%s\\nActiveState=active\\nSubState=running\\nFragmentPath=%s\\n\\n' $load $state $file
printf 'LoadState=not-found\\nActiveState=inactive\\n'
END
chmod +x /run/fake/systemctl
unit() {
    rm -f ${UNIT} ${UNIT}.d/*
    echo 'load=loaded state=enabled file=${UNIT}' >/run/unit
    printf '%s\\n' '[Service]' 'ExecStart=${K0S} controller --config=${CONFIG} --kubelet-extra-args=--a=1\\x20--b-token=s3cret --labels=a=b' >${UNIT}
}
unit`;

const OPENRC = `mkdir -p /etc/runlevels/default /etc/init.d; cp /run/fake/curl /run/fake/rc-service
cat >${SCRIPT} <<'END'
#!/bin/sh
command=${K0S}
command_args="'controller' '--config=${CONFIG}' '--kubelet-extra-args=--a=1 --b-token=s3cret' '--labels=a=b' "
END
chmod +x ${SCRIPT}; ln -s ${SCRIPT} /etc/runlevels/default/`;

/** A shell command, and what the probe must find after it: each problem's kind, and the subcommands of k0s that it ran. */
type Change = readonly [command: string, ...found: string[]];

function assertFound(setup: string, changes: readonly Change[]): void {
    const steps = changes.flatMap(([command]) => [`: >/run/ran; ${command}`, PROBE, "cat /run/ran"]);
    // BusyBox compares times in whole seconds.
    const [, ...results] = runStepsInNamespace([`${RUNNING}\n${setup}\nsleep 1.1; started; sleep 1.1`, ...steps]);
    const found = changes.map(([command], index) => {
        const [, probe, ran] = results.slice(3 * index);
        assert.equal(probe?.exitCode, 0, `${command}: ${probe?.stderr}`);
        const facts = parseHostProbe(probe.stdout, "c1", "/var/lib/k0s");
        assert.doesNotMatch(JSON.stringify(facts), /s3cret/);
        assert.equal(facts.units.controller?.args[1], "controller", command);
        const subcommands = ran?.stdout.match(/\w+/g) ?? [];
        return [
            command,
            ...findStartProblems(facts).map(({ kind }) => kind),
            ...(facts.nextStart?.isConfigNewer ? ["config-newer"] : []),
            ...(facts.otherTokenSource ? [`token ${facts.otherTokenSource}`] : []),
            ...(facts.isTokenFlagUnloaded ? ["unloaded"] : []),
            ...subcommands.map((name) => `ran ${name}`),
        ];
    });
    assert.deepEqual(found, changes);
}

describeWithBothToolsets("the probe of the next start", () => {
    it("finds the changes to a systemd service that matter, and no others", () => {
        const dropIn = (text: string): string => `unit; printf '[Service]\\n${text}\\n' >${UNIT}.d/a.conf`;
        assertFound(SYSTEMD, [
            [":"],
            [`sed -i 's/--labels=a=b/"--labels=c=d"/' ${UNIT}`],
            [`sed -i 's/--config=/--config /' ${UNIT}`],
            [`sed -i 's/--a=1/--a=2/' ${UNIT}`, "other-flags"],
            [`unit; sed -i 's/--labels=a=b/$MORE --debug/' ${UNIT}`],
            [dropIn(`ExecStart=\\nExecStart=${K0S} controller`), "other-flags"],
            [dropIn("EnvironmentFile=-/etc/none\\nEnvironmentFile=/run/none\\nExecStartPre=/bin/sh -c :")],
            [dropIn("EnvironmentFile=/etc/none"), "file-missing"],
            [dropIn("ExecStartPre=/etc/none --now"), "file-missing"],
            [dropIn("ExecStartPre=/etc/none\\nExecStartPre=")],
            ["unit; echo state=enabled-runtime >>/run/unit", "disabled"],
            ["echo state=disabled >>/run/unit", "disabled"],
            ["unit; echo load=bad-setting >>/run/unit", "unit-invalid"],
            [`unit; sed -i s/ExecStart/ExecStrat/ ${UNIT}`, "unit-invalid", "ran version"],
            [`rm ${UNIT}`, "unit-missing", "ran version"],
            ["echo load=not-found state=- file= >>/run/unit", "unit-missing", "ran version"],
            [
                `ln -s /dev/null ${UNIT}; echo load=masked state=masked file=${UNIT} >/run/unit`,
                "unit-masked",
                "ran version",
            ],
        ]);
    }).timeout("1m");

    it("finds a join token that is not in a token file", () => {
        const inUnit = (line: string): string => `unit; echo '${line}' >>${UNIT}`;
        assertFound(SYSTEMD, [
            [inUnit('Environment="A=#" "K0S_TOKEN=s3cret"'), "token variable"],
            [`sed -i 's|--labels=a=b|& --token-file=/t|' ${UNIT}`],
            [inUnit('Environment="K0S_TOKEN="')],
            [inUnit("# Environment=K0S_TOKEN=s3cret")],
            [`echo K0S_TOKEN=s3cret >/etc/k0s/a.env; ${inUnit("EnvironmentFile=-/etc/k0s/*.env")}`, "token variable"],
            [`unit; sed -i 's|--labels=a=b|& "${"H4sI".repeat(60)}"|' ${UNIT}`, "token argument"],
        ]);
        const restart = `K0S_TOKEN=s3cret ${K0S} controller </dev/null >/dev/null 2>&1 &
until [ /proc/$!/exe -ef ${K0S} ]; do :; done; printf '${STATUS}' $! >/run/status`;
        assertFound(`${SYSTEMD}\n${restart}`, [[":", "token variable"]]);
    }).timeout("1m");

    it("finds a --token-file that systemd has not loaded", () => {
        const load = (args: string): string => `echo 'loaded="${args}"' >>/run/unit`;
        assertFound(SYSTEMD, [
            [load("controller")],
            [`sed -i 's|--labels=a=b|& --token-file=/t|' ${UNIT}`, "unloaded"],
            [`echo Environment=K0S_TOKEN=s3cret >>${UNIT}`, "token variable", "unloaded"],
            [load("controller --token-file=/t --a-token=s3cret")],
        ]);
    }).timeout("1m");

    it("finds changes to an OpenRC service", () => {
        assertFound(OPENRC, [
            [":"],
            [`touch ${SCRIPT}`],
            [`sed -i 's/--a=1/--a=2/' ${SCRIPT}`, "other-flags"],
            ["rm /etc/runlevels/default/k0scontroller", "disabled", "other-flags"],
            [
                `mkdir -p /run/openrc/started; ln -s ${SCRIPT} /run/openrc/started/; rm ${SCRIPT}`,
                "unit-missing",
                "ran version",
            ],
        ]);
    }).timeout("1m");

    it("runs k0s only if its binary or its configuration has changed", () => {
        assertFound(SYSTEMD, [
            [`chmod 644 ${K0S}`, "binary-mode"],
            [`chmod 755 ${K0S}; mv ${K0S} /srv/old`, "binary-missing"],
            [`cp /srv/old ${K0S}`, "ran version"],
            ["sed -i s/36.3/36.4/ version", "other-version", "ran version"],
            [`chmod 644 ${K0S}`, "other-version"],
            [`mv /srv/old ${K0S}; echo '# a comment' >>${CONFIG}`, "config-newer", "ran validate"],
            [
                `echo 'spec: [' >${CONFIG}; touch -d 2020-01-01 ${CONFIG}`,
                "config-invalid",
                "config-newer",
                "ran validate",
            ],
            [`rm ${CONFIG} /var/lib/k0s/pki/sa.pub`, "config-missing", "file-missing"],
        ]);
    }).timeout("1m");

    it("validates k0s.yaml with the feature gates of the service", () => {
        const needsGate = `echo '[ "$4" = --feature-gates=IPv6SingleStack=true ]' >config; touch ${CONFIG}`;
        const withFlags = (flags: string): string => `unit; sed -i 's/--labels=a=b/${flags}/' ${UNIT}`;
        const kubelet = "--kubelet-extra-args=--feature-gates=A=true";
        assertFound(SYSTEMD, [
            [needsGate, "config-invalid", "config-newer"],
            [withFlags(kubelet), "config-invalid", "other-flags", "config-newer"],
            [withFlags(`${kubelet} --feature-gates "IPv6SingleStack=true" -v`), "other-flags", "config-newer"],
            [withFlags("--feature-gates=IPv6SingleStack=true"), "other-flags", "config-newer"],
            // k0s 1.34 rejects the flag.
            [`echo '[ $# = 3 ]' >config`, "other-flags", "config-newer"],
        ]);
    }).timeout("1m");

    it("hides the values of exactly those flags that are not compared with the program", () => {
        const flags = [
            "--a-token=x",
            "--b=--password=x",
            "--c=secret=x",
            `--d=${"A".repeat(200)}`,
            "--e=_abcdef.0123456789abcdef",
            "--f=x",
        ];
        const setup = `${RUNNING}\n${SYSTEMD}\nsed -i 's/--labels=a=b/${flags.join(" ")}/' ${UNIT}`;
        const [, probe] = runStepsInNamespace([setup, PROBE]);
        const args = parseHostProbe(probe?.stdout ?? "", "c1", "/var/lib/k0s").units.controller?.args ?? [];
        assert.deepEqual(
            findDifferingFlags([], flags),
            flags.filter((flag) => args.includes(flag)).map((flag) => flag.split("=")[0]),
        );
    }).timeout("1m");

    it("restores the binary that runs, and never replaces another", () => {
        // The ID is not known before the shell runs, so /proc gets an alias for the process.
        const restore = ["restore-binary", { FILE: K0S, PROCESS: "../run/process" }] as const;
        const inspect = `cmp -s /bin/sh ${K0S} && [ -x ${K0S} ] && echo restored; ls -A /srv/bin`;
        const results = runStepsInNamespace([
            ...[`${RUNNING}\nln -s /proc/$pid /run/process; chmod 644 ${K0S}`, restore, inspect],
            ...[`rm ${K0S}`, restore, inspect],
            ...[`rm ${K0S}; echo staged >${K0S}`, restore, `cat ${K0S}; ls -A /srv/bin`],
        ]);
        assert.deepEqual(
            [1, 4, 7].map((index) => [results[index]?.exitCode, results[index + 1]?.stdout]),
            [
                [0, "restored\nk0s\n"],
                [0, "restored\nk0s\n"],
                [1, "staged\nk0s\n"],
            ],
        );
    }).timeout("1m");
});

describeWithBothToolsets("the probe's scopes", () => {
    const SCOPES = ["all", "peer", "machine", "processes"] as const;

    /** Returns a function that gives a scope's facts, and the subcommands of k0s that its probe ran. */
    function probeEachScope(setup: string) {
        const steps = SCOPES.flatMap((SCOPE) => [
            ["probe", { ...PROBE[1], SCOPE }] as const,
            "cat /run/ran; : >/run/ran",
        ]);
        const [, ...results] = runStepsInNamespace([`${RUNNING}\n${SYSTEMD}\n${setup}`, ...steps]);
        return <S extends (typeof SCOPES)[number]>(scope: S) => {
            const [probe, ran] = results.slice(2 * SCOPES.indexOf(scope));
            assert.equal(probe?.exitCode, 0, probe?.stderr);
            return {
                ...parseScopedProbe(scope, probe.stdout, "c1", "/var/lib/k0s"),
                ran: ran?.stdout.match(/\w+/g) ?? [],
            };
        };
    }

    it("agree with the whole probe of a running controller, and do not start k0s", () => {
        const probe = probeEachScope(`started; touch ${CONFIG}
            for name in kube-apiserver kube-scheduler k0s-control-api; do echo $pid >/run/k0s/$name.pid; done
            touch -d '2020-01-01 00:00:00' /run/k0s/kube-scheduler.pid`);
        const [all, peer, machine, processes] = [probe("all"), probe("peer"), probe("machine"), probe("processes")];
        assert.deepEqual([all.ran, peer.ran, machine.ran, processes.ran], [["validate"], [], [], []]);
        assert.deepEqual(
            [peer.status, peer.units, peer.binary, peer.data],
            [all.status, all.units, all.binary, all.data],
        );
        assert.deepEqual([machine.hostName, machine.bootId, processes.units], [all.hostName, all.bootId, all.units]);
        for (const facts of [all, processes])
            assert.deepEqual(
                facts.processes?.map(
                    ({ name, state, ageSeconds }) => `${name} ${state} ${ageSeconds > 3600 ? "old" : "new"}`,
                ),
                [
                    "kube-controller-manager exited new",
                    "kube-scheduler running old",
                    "konnectivity exited new",
                    "k0s-control-api running new",
                ],
            );
    });

    it("read the version of a controller that does not respond once, and only in the whole probe", () => {
        const probe = probeEachScope("");
        assert.deepEqual(
            SCOPES.map((scope) => probe(scope).ran),
            [["version", "validate"], [], [], []],
        );
        assert.deepEqual([probe("all").binary?.version, probe("peer").binary?.version], ["v1.36.3+k0s.2", undefined]);
    });
});
