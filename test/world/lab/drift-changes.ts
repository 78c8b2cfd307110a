/** The manual changes of the `drift` scene. c1 and w1 are adopted; c2, c3 and w2 are joined. */
import { etcdctl } from "./inspect";
import { addressAt, c1, c2, c3, type Machine, w1, w2 } from "./machines";

export interface Change {
    readonly title: string;
    /** The node whose drift must report the change. The commands run there too. */
    readonly on: Machine;
    readonly command: string;
    /** Matches the drift. Without it, a refresh is known not to report the change. */
    readonly drift?: RegExp;
}

/** A change that `up` repairs. */
export interface RepairedChange extends Change {
    /** A command that fails after the change, and succeeds after the repair. */
    readonly check: string;
}

/** A change that the scene undoes by hand. */
export interface UndoneChange extends Change {
    readonly undo: string;
}

export const FILE = "/opt/lab/file";
export const GHOST = addressAt(39);
export const ADD_GHOST = etcdctl(`member add ghost --peer-urls=https://${GHOST}:2380`);

export const BINARY = "/usr/local/bin/k0s";
const CONFIG = "/etc/k0s/k0s.yaml";
const CONTROLLER_UNIT = "/etc/systemd/system/k0scontroller.service";
const WORKER_UNIT = "/etc/systemd/system/k0sworker.service";
const RELOAD = "systemctl daemon-reload";
const HAS_SETTING = `k0s config validate --config ${CONFIG} && grep -q 'audit-log-maxage.*30' ${CONFIG}`;

/** Runs a command that changes or deletes the file, and undoes it from a copy. */
function editing(path: string, command: string): Pick<UndoneChange, "command" | "undo"> {
    return {
        command: `cp -a ${path} /root/saved && ${command} && ${RELOAD}`,
        undo: `mv -f /root/saved ${path} && ${RELOAD}`,
    };
}

function adding(path: string, ...lines: string[]): Pick<UndoneChange, "command" | "undo"> {
    const write = `printf '%s\\n' ${lines.map((line) => `'${line}'`).join(" ")} > ${path}`;
    return { command: `mkdir -p $(dirname ${path}) && ${write} && ${RELOAD}`, undo: `rm ${path} && ${RELOAD}` };
}

/** Each round changes several nodes, and takes one refresh and one `up`. */
export const REPAIRED: readonly (readonly RepairedChange[])[] = [
    [
        {
            title: "a disabled service",
            on: c1,
            command: "systemctl disable k0scontroller",
            drift: /is not enabled/,
            check: "systemctl is-enabled k0scontroller",
        },
        {
            title: "an edit of a declared setting",
            on: c2,
            command: `sed -i '/audit-log-maxage/s/30/1/' ${CONFIG}`,
            drift: /audit-log-maxage/,
            check: HAS_SETTING,
        },
        {
            title: "a deleted binary",
            on: c3,
            command: `rm ${BINARY}`,
            drift: /binary \S+ is missing/,
            check: "k0s version",
        },
        {
            title: "a removed flag",
            on: w2,
            command: `sed -i 's/ --debug=true//' ${WORKER_UNIT} && ${RELOAD}`,
            drift: /--debug/,
            check: `grep -q -- --debug=true ${WORKER_UNIT}`,
        },
    ],
    [
        {
            title: "a deleted k0s.yaml",
            on: c2,
            command: `rm ${CONFIG}`,
            drift: /k0s\.yaml is missing/,
            check: HAS_SETTING,
        },
        {
            title: "a stopped service",
            on: w1,
            command: "systemctl stop k0sworker",
            drift: /k0sworker is not running/,
            check: "systemctl is-active k0sworker",
        },
        { title: "a deleted file", on: w2, command: `rm ${FILE}`, drift: /\/opt\/lab\/file/, check: `test -s ${FILE}` },
    ],
    [
        {
            title: "a deleted controller unit",
            on: c2,
            command: `rm ${CONTROLLER_UNIT} && ${RELOAD}`,
            drift: /service file \S+ is missing/,
            check: `test -s ${CONTROLLER_UNIT} && systemctl is-enabled k0scontroller`,
        },
        {
            title: "invalid YAML",
            on: c3,
            command: `echo 'spec: [' >> ${CONFIG}`,
            drift: /k0s\.yaml is not valid/,
            check: HAS_SETTING,
        },
        {
            title: "a deleted worker unit",
            on: w2,
            command: `rm ${WORKER_UNIT} && ${RELOAD}`,
            drift: /service file \S+ is missing/,
            check: `test -s ${WORKER_UNIT} && systemctl is-enabled k0sworker`,
        },
        {
            title: "a deleted worker binary",
            on: w1,
            command: `rm ${BINARY}`,
            drift: /binary \S+ is missing/,
            check: "k0s version",
        },
    ],
];

/** Changes that `up` must leave as they are. */
export const REPORTED: readonly UndoneChange[] = [
    {
        title: "a binary of another version",
        on: c3,
        // Changes the last digit of the version that the binary reports.
        ...editing(BINARY, `v=$(k0s version) && LC_ALL=C sed -i "s/$v/\${v%?}9/g" ${BINARY}`),
        drift: /binary \S+ is v\S+9, but/,
    },
    {
        title: "the deleted unit of an adopted worker",
        on: w1,
        ...editing(WORKER_UNIT, `rm ${WORKER_UNIT}`),
        drift: /service file \S+ is missing/,
    },
];

/** What an administrator, a package upgrade or a configuration tool might do besides. Each round takes one refresh. */
export const FURTHER: readonly (readonly UndoneChange[])[] = [
    [
        {
            title: "another pod CIDR, which the program does not declare",
            on: c1,
            drift: /podCIDR in k0s\.yaml differs from the running k0s/,
            ...editing(CONFIG, `sed -i 's|^  network:|&\\n    podCIDR: 10.99.0.0/16|' ${CONFIG}`),
        },
        {
            title: "the k0s.yaml of another controller",
            on: c2,
            drift: /peerAddress in k0s\.yaml differs from the running k0s/,
            ...editing(CONFIG, `sed -i 's/${c2.address}/${c1.address}/' ${CONFIG}`),
        },
        { title: "an empty k0s.yaml", on: c3, drift: /k0s\.yaml/, ...editing(CONFIG, `: > ${CONFIG}`) },
        {
            title: "a binary that is not executable",
            on: w1,
            // An earlier step has restored the file, so it may no longer be the one that runs.
            drift: /is not executable|does not run/,
            command: `chmod 644 ${BINARY}`,
            undo: `chmod 755 ${BINARY}`,
        },
        {
            title: "a drop-in with another data directory",
            on: w2,
            drift: /dataDir is \/srv\/k0s/,
            ...adding(
                `${WORKER_UNIT}.d/override.conf`,
                "[Service]",
                "ExecStart=",
                `ExecStart=${BINARY} worker --data-dir=/srv/k0s`,
            ),
        },
    ],
    [
        {
            title: "an unknown flag",
            on: c1,
            drift: /--enable-metric-scraper/,
            ...editing(CONTROLLER_UNIT, `sed -i '/^ExecStart=/s/$/ --enable-metric-scraper/' ${CONTROLLER_UNIT}`),
        },
        {
            title: "a misspelt field in k0s.yaml",
            on: c2,
            drift: /is not valid/,
            ...editing(CONFIG, `sed -i 's/telemetry:/telemetri:/' ${CONFIG}`),
        },
        {
            title: "a deleted CA key",
            on: c3,
            drift: /ca\.key is missing/,
            ...editing("/var/lib/k0s/pki/ca.key", "rm /var/lib/k0s/pki/ca.key"),
        },
        {
            title: "a drop-in that requires a missing file",
            on: w1,
            drift: /proxy\.env is missing/,
            ...adding(`${WORKER_UNIT}.d/proxy.conf`, "[Service]", "EnvironmentFile=/etc/proxy.env"),
        },
        {
            title: "an invalid drop-in for containerd",
            on: w2,
            drift: /registry\.toml/,
            ...adding("/etc/k0s/containerd.d/registry.toml", "[plugins"),
        },
    ],
    [
        {
            title: "a masked service",
            on: c1,
            drift: /is masked/,
            ...editing(CONTROLLER_UNIT, `ln -sf /dev/null ${CONTROLLER_UNIT}`),
        },
        {
            // This has no effect, because systemd prefers the `EnvironmentFile` with the declared value.
            title: "a drop-in that sets a declared variable",
            on: c2,
            ...adding(`${CONTROLLER_UNIT}.d/zz-site.conf`, "[Service]", "Environment=LAB=elsewhere"),
        },
        {
            title: "another host name from the next boot on",
            on: c3,
            ...editing("/etc/hostname", "echo renamed > /etc/hostname"),
        },
        {
            title: "a deleted kubeconfig of the kubelet",
            on: w1,
            ...editing("/var/lib/k0s/kubelet.conf", "rm /var/lib/k0s/kubelet.conf"),
        },
        {
            title: "another mode of a declared file",
            on: w2,
            drift: /differs from the program/,
            ...editing(FILE, `chmod 666 ${FILE}`),
        },
    ],
];
