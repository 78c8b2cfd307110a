/** Builds the output of `probe.sh`, the script that collects facts about a host, for unit tests. */
export const base64 = (text: string): string => Buffer.from(text).toString("base64");

/** The script prints lines of a key, a tab and a value. A list stands for several lines, and undefined for none. */
type ProbeValues = Readonly<Record<string, string | readonly string[] | undefined>>;

/** Returns the output for a host without k0s, with the given keys replaced or added. */
export function probeOutput(changes: ProbeValues = {}): string {
    const lines: ProbeValues = {
        format: "1",
        "machine-id": "0123456789abcdef0123456789abcdef",
        "host-name": "C2",
        address: ["10.0.0.12", "fe80::1", "10.0.0.12"],
        "os-release-b64": base64(
            'ID=ubuntu\nID_LIKE="debian other"\nVERSION_ID="24.04"\nPRETTY_NAME="Ubuntu 24.04 LTS"\n',
        ),
        arch: "x86_64",
        cpus: "4",
        "memory-kib": "4096000",
        cgroup: "2",
        "disk-free-kib": "20480000",
        clock: "1796000000",
        selinux: "disabled",
        init: "systemd",
        "status-silent": "no socket /run/k0s/status.sock",
        "run-lock": "free",
        "data-dir": "no",
        pki: "no",
        "etcd-member": "no",
        "etcd-database": "no",
        "kubelet-conf": "no",
        "token-file": "absent",
        end: "",
        ...changes,
    };
    return Object.entries(lines)
        .flatMap(([key, value]) => [value ?? []].flat().map((item) => `${key}\t${item}`))
        .join("\n");
}
