/** Tests that no secret leaks into processes, logs or files on real machines. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { after, before, it } from "mocha";
import { MkeControllerNode, MkeWorkerNode } from "pulumi-mke";
import { Engine } from "../support/engine";
import { SecretScanner } from "../support/secret-scanner";
import { assertBlank } from "./checks";
import { enableEncryption, ENCRYPTION_CONFIG } from "./encryption";
import { listEtcdMembers, readyNodes } from "./inspect";
import { describeWithoutLab, folderOfSuite } from "./lab";
import {
    bootMachine,
    CONTROLLER_FLAGS,
    labKey,
    type Machine,
    machineAt,
    runOn,
    startFirstController,
    WORKER_FLAGS,
} from "./machines";

const s1 = machineAt("s1", 41);
const s2 = machineAt("s2", 42);
const s3 = machineAt("s3", 43);
const MACHINES = [s1, s2, s3];

/** A harmless word that is planted in every searched location, to prove that the search would find a secret there. */
const CANARY = "planted-word-for-all-to-see";
const SUDO_PASSWORD = "planted-sudo-password-1";
const PASSPHRASE = "planted-backup-passphrase-2";
/** This user logs in with a key, and needs a password for sudo. */
const USER = "deploy";

/** The private keys that are specific to each controller, and those that all controllers share. */
const OWN_KEYS = ["admin", "apiserver-etcd-client", "etcd/peer"];
const SHARED_KEYS = ["ca", "etcd/ca", "sa"];

/**
 * The path prefix of the files in which a process monitor on each machine records command lines, environments and the
 * contents of the join token file.
 */
const MONITOR_FILES = "/run/lab-watch";
/**
 * The process monitor: a Perl script that samples all processes every few milliseconds until the `.end` file exists. It
 * starts no subprocess.
 */
const MONITOR_SCRIPT = `
umask 077;
my (%seen, %to, $rounds);
for (qw(cmdline environ token)) { open($to{$_}, ">", "${MONITOR_FILES}.$_") or die; $to{$_}->autoflush(1) }
sub take { my ($what, $path) = @_; open(my $file, "<", $path) or return; local $/; my $text = <$file> // "";
    return if $text eq "" or $seen{$what}{$text}++; $text =~ tr/\\0/\\n/; print { $to{$what} } "$text\\n" }
until (-e "${MONITOR_FILES}.end") {
    for my $process (</proc/[0-9]*>) { take($_, "$process/$_") for qw(cmdline environ) }
    take("token", "/etc/k0s/k0stoken");
    $rounds++; select(undef, undef, undef, 0.01) }
print $rounds;`;

/** For each searched location, a command that prints its contents. */
const LOCATIONS: Readonly<Record<string, string>> = {
    "command lines": `cat ${MONITOR_FILES}.cmdline`,
    environments: `cat ${MONITOR_FILES}.environ`,
    "the journal": "journalctl --no-pager --all -o cat --output-fields=MESSAGE,_CMDLINE",
    "other logs": "find /var/log -type f -not -path '/var/log/journal/*' -exec cat {} +",
    "shell histories": "find /root /home -maxdepth 2 -type f -name '.*hist*' -exec cat {} +",
    "temporary files": "find /tmp /var/tmp /dev/shm -type f -exec cat {} +",
    "world-readable files": `find /etc /opt /run /usr/local /var/lib -xdev -type f -perm /4 -size -2M -cnewer ${MONITOR_FILES}.begin -exec cat {} +`,
};
const PLANT_CANARY = `
logger ${CANARY}
for file in /var/log/lab-control /root/.bash_history /tmp/lab-control /etc/lab-control; do echo ${CANARY} >>$file; done
LAB_MARK=${CANARY} timeout 60 sh -c 'until grep -q "$0" ${MONITOR_FILES}.cmdline && grep -q "$0" ${MONITOR_FILES}.environ; do sleep 0.1; done' ${CANARY}`;

describeWithoutLab("secrets on real machines", (cli) => {
    const folder = folderOfSuite("lab-secrets");
    const backups = join(folder, "backups");
    const scanner = new SecretScanner({ CANARY, SUDO_PASSWORD, PASSPHRASE });
    let engine: Engine | undefined;

    before("starts a cluster with an encryption key, and a process monitor on each machine", async () => {
        for (const machine of MACHINES) await bootMachine(machine);
        for (const machine of MACHINES) await addUser(machine);
        await startFirstController(s1);
        scanner.add("the encryption key", await enableEncryption(s1));
        scanner.add("the SSH key", await labKey());
        engine = await Engine.start(cli, { name: "secrets", show: (text) => process.stdout.write(text) });
        for (const machine of MACHINES) await startMonitor(machine);
    });

    after(() => engine?.close());

    it("are on no command line, and in no environment, log, history or readable file, after joins, restarts and removals", async () => {
        assert.ok(engine !== undefined);
        assert.deepEqual((await engine.up(program(backups, []))).changes, { create: 3 });
        assert.deepEqual(await readyNodes(s1), ["s1", "s2", "s3"]);
        await runOn(s2, `test -s ${ENCRYPTION_CONFIG}`);
        await addKeysOf(s1, [...OWN_KEYS, ...SHARED_KEYS], scanner);
        await addKeysOf(s2, OWN_KEYS, scanner);
        // The new flag restarts both nodes with verbose logs.
        assert.deepEqual((await engine.up(program(backups, ["--debug"]))).changes, { same: 1, update: 2 });
        const state = await engine.stateFiles();
        await engine.destroy();
        assert.equal((await listEtcdMembers(s1)).length, 1);
        await assertBlank([s2, s3]);

        for (const machine of MACHINES) await stopMonitor(machine);
        for (const machine of [s2, s3]) await addTokensOf(machine, scanner);
        for (const machine of MACHINES) {
            for (const [location, command] of Object.entries(LOCATIONS)) {
                const found = scanner.findIn(await runOn(machine, `${command}; true`));
                assert.deepEqual(found, ["CANARY"], `${location} on ${machine.name}: found [${found.join(", ")}]`);
            }
            // sudo logs its commands, so a secret in one of them would have been found.
            assert.match(await runOn(machine, LOCATIONS["the journal"] ?? ""), /deploy : .*COMMAND=/);
        }
        assert.deepEqual(scanner.findIn(engine.output.join("")), []);
        assert.deepEqual(scanner.findIn(state), []);
    });
});

async function addUser(machine: Machine): Promise<void> {
    await runOn(machine, `useradd -m -s /bin/bash ${USER} && echo '${USER}:${SUDO_PASSWORD}' | chpasswd`);
    await runOn(machine, `echo '${USER} ALL=(ALL) ALL' >/etc/sudoers.d/${USER} && chmod 440 /etc/sudoers.d/${USER}`);
    await runOn(machine, `install -D -o ${USER} -m 600 /root/.ssh/authorized_keys /home/${USER}/.ssh/authorized_keys`);
}

/** Declares a controller and a worker, which the provider reaches as `USER`. */
function program(backupDirectory: string, extraFlags: readonly string[]) {
    return async () => {
        const connection = { user: USER, privateKey: await labKey(), sudoPassword: SUDO_PASSWORD };
        const common = {
            connection,
            cluster: { controllers: [{ host: s1.address, connection }] },
            preflight: { cgroupV2: false, minDiskMiB: false as const },
        };
        const backup = { directory: backupDirectory, passphrase: PASSPHRASE };
        const controller = { ...common, backup, installFlags: [...CONTROLLER_FLAGS, ...extraFlags] };
        new MkeControllerNode("s2", { ...controller, host: s2.address });
        new MkeWorkerNode("s3", { ...common, host: s3.address, installFlags: [...WORKER_FLAGS, ...extraFlags] });
    };
}

/** Starts the process monitor, plants `CANARY`, and waits until the monitor has recorded it. */
async function startMonitor(machine: Machine): Promise<void> {
    await runOn(
        machine,
        `touch ${MONITOR_FILES}.begin; nohup perl -MIO::Handle -e '${MONITOR_SCRIPT}' >${MONITOR_FILES}.rounds 2>${MONITOR_FILES}.errors </dev/null &`,
    );
    await runOn(machine, PLANT_CANARY);
}

async function stopMonitor(machine: Machine): Promise<void> {
    const rounds = `timeout 60 sh -c 'until [ -s ${MONITOR_FILES}.rounds ]; do sleep 0.1; done'; cat ${MONITOR_FILES}.rounds`;
    const countLines = `grep -c . ${MONITOR_FILES}.cmdline`;
    const output = await runOn(machine, `touch ${MONITOR_FILES}.end; ${rounds}; echo; ${countLines}`);
    const [samples, lines] = output.split("\n");
    console.log(`  ${machine.name}: ${samples} samples, ${lines} distinct command-line arguments`);
    assert.ok(Number(samples) > 0 && Number(lines) > 0);
}

/**
 * Adds the named private keys of a controller to the scanner. Only some keys are used, because each adds many patterns.
 */
async function addKeysOf(machine: Machine, names: readonly string[], scanner: SecretScanner): Promise<void> {
    for (const name of names)
        scanner.add(`${machine.name}: ${name}`, await runOn(machine, `cat /var/lib/k0s/pki/${name}.key`));
}

/** Adds each join token that was seen on the machine to the scanner, with the bootstrap token that it contains. */
async function addTokensOf(machine: Machine, scanner: SecretScanner): Promise<void> {
    const tokens = (await runOn(machine, `cat ${MONITOR_FILES}.token`)).split("\n").filter((line) => line.length > 100);
    assert.notEqual(tokens.length, 0, `no join token was seen on ${machine.name}`);
    for (const token of tokens) {
        scanner.add(`a join token of ${machine.name}`, token);
        const [, bootstrap = ""] = /token: (\S+)/.exec(gunzipSync(Buffer.from(token, "base64")).toString()) ?? [];
        const [, secret = ""] = bootstrap.split(".");
        assert.notEqual(secret, "");
        scanner.add(`the bootstrap token of ${machine.name}`, secret);
    }
}
