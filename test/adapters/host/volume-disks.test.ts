import assert from "node:assert/strict";
import { before, describe, it } from "mocha";
import { HostVolumes } from "../../../provider/adapters/host/host-volumes";
import {
    type Allocation,
    describeMoveToRootDisk,
    findLackOfSpace,
    findWrongDisk,
} from "../../../provider/decide/workloads/target-disks";
import type { DirectoryFacts } from "../../../provider/model/drains/volume-moves";
import { describeWithBothToolsets, requireNamespaces, runInNamespace } from "../../world/support/namespace";
import { soon } from "./over-sshd";

const path = "/srv/my disk/v";
/** `supervise NAME FLAG…` starts a process as k0s does. `share` mounts a ramfs, which stands for NFS. */
const HELPERS = `
    mkdir -p /run/k0s /run/drop-ins /var/lib/k0s/containerd; rm -f /etc/fstab
    share() { mkdir -p "$1"; mount -t ramfs ramfs "$1"; echo data >"$1/remote"; }
    disk() { mkdir -p "$1"; mount -t tmpfs -o "$2" tmpfs "$1"; }
    supervise() {
        sh -c 'echo $$ >/run/k0s/$0.pid; sleep 600; :' "$@" >/dev/null 2>&1 &
        until [ -s /run/k0s/$1.pid ]; do sleep 0.01; done
    }`;

/** Runs the real script on a host that `prepare` has set up. */
function hostAfter(prepare: string): HostVolumes {
    return new HostVolumes(
        "host",
        (name, values) => {
            const variables = { ...values, NETWORK_TYPES: values["NETWORK_TYPES"]?.replace(/\bnfs\b/, "ramfs") ?? "" };
            const { exitCode, stdout, stderr } = runInNamespace(name, variables, `${HELPERS}\n${prepare}`, ":");
            assert.deepEqual([exitCode, stderr], [0, ""]);
            return Promise.resolve(Buffer.from(stdout));
        },
        () => assert.fail("nothing is copied"),
    );
}

function factsAfter(prepare: string): Promise<DirectoryFacts> {
    return hostAfter(prepare).describe({ path, claimUid: "u" }, soon());
}

async function allocate(source: string, target: string): Promise<Allocation> {
    return { path, source: await factsAfter(source), target: await factsAfter(target) };
}

describeWithBothToolsets("the search for files at a path", () => {
    const CASES: [subject: string, prepare: string, hasFiles: boolean][] = [
        ["a missing path", ":", false],
        ["empty files, directories and pipes", "mkdir -p v/lost+found; touch v/lock; mkfifo v/pipe", false],
        ["a file on a disk below the path", "disk v/a size=1M; echo data >v/a/file", true],
        ["a symlink to a directory with a file", "mkdir real; echo data >real/file; ln -s real v", true],
        ["a path that is a file", "echo data >v", true],
        ["a network mount", "share v", false],
        ["a directory on a network mount", 'share .; cd "$PWD"; mkdir v; echo data >v/file', false],
        ["network mounts below a symlinked path", "share 'real/a 1'; share 'real/[b]\\'; ln -s real v", false],
        ["a file beside a network mount whose name is a pattern", "share 'v/a*'; echo data >v/ab", true],
        ["a disk inside a network mount", "share v/a; disk v/a/b size=1M; echo data >v/a/b/file", true],
        ["a disk that hides a network mount", "share v/a; disk v size=1M; mkdir v/a; echo data >v/a/file", true],
    ];
    for (const [subject, prepare, hasFiles] of CASES)
        it(`finds ${hasFiles ? "data" : "nothing"} in ${subject}`, async () => {
            const host = hostAfter(`disk "/srv/my disk" size=1M; (cd "/srv/my disk"; ${prepare})`);
            assert.equal(await host.hasLocalFiles(path, soon()), hasFiles);
        });
});

describe("the disk that a volume moves to", () => {
    before(requireNamespaces);
    const KUBELET = "supervise kubelet --config=/run/config --config-dir=/run/drop-ins";
    const NODE_DISK = `supervise containerd --root=/var/lib/k0s/containerd; ${KUBELET} --root-dir=/srv/kubelet`;
    const IMAGE_DISK = `mkdir /srv/images; supervise containerd --root=/srv/images; ${KUBELET} --root-dir=/var/lib/kubelet`;
    const HARD = "evictionHard: { nodefs.available: 2Gi, memory.available: 1Gi }";

    for (const [title, config, prepare, expected] of [
        ["no threshold if the kubelet does not use it", "", KUBELET, ""],
        ["the nodefs defaults under a custom kubelet root", "", NODE_DISK, "nodefs.available<10% nodefs.inodesFree<5%"],
        [
            "the imagefs defaults under a custom data directory",
            "",
            IMAGE_DISK,
            "imagefs.available<15% imagefs.inodesFree<5%",
        ],
        ["no default beside a configured threshold", HARD, NODE_DISK, "nodefs.available<2Gi"],
        [
            "merged defaults",
            `${HARD}, mergeDefaultEvictionSettings: true`,
            NODE_DISK,
            "nodefs.available<2Gi nodefs.inodesFree<5%",
        ],
        [
            "the flag's thresholds in place of the file's",
            HARD,
            `${NODE_DISK} '--eviction-hard=nodefs.inodesFree<9,nodefs.available<100%'`,
            "nodefs.inodesFree<9",
        ],
        [
            "a drop-in's soft threshold",
            HARD,
            `${NODE_DISK}; echo 'evictionSoft: { nodefs.available: 30% }' >/run/drop-ins/a.conf`,
            "nodefs.available<2Gi nodefs.available<30%",
        ],
    ] as const)
        it(`has ${title}`, async () => {
            const { thresholds } = await factsAfter(`echo '{ ${config} }' >/run/config; ${prepare}`);
            assert.equal(thresholds.map(({ text }) => text).join(" "), expected);
        });

    it("needs inodes for the files and the kubelet, unless it has no limit", async () => {
        const files = `mkdir -p '${path}'; (cd '${path}'; seq 970 | xargs touch)`;
        const lackOn = async (target: string): Promise<string | undefined> =>
            findLackOfSpace([await allocate(files, target)]);
        assert.equal(await lackOn("disk /srv nr_inodes=1000"), undefined);
        assert.equal(await lackOn("disk /srv nr_inodes=0"), undefined);
        assert.match((await lackOn(`disk /srv nr_inodes=1000; ${NODE_DISK}`)) ?? "", /needs 971 inodes plus 50 inodes/);
    });

    it("must be mounted if the old directory is a mount point, and a bind mount will do", async () => {
        const source = `disk '${path}' rw`;
        assert.match(findWrongDisk(await allocate(source, "")) ?? "", /mount point only on the old host/);
        assert.equal(
            findWrongDisk(await allocate(source, `mkdir -p '${path}'; mount --bind '${path}' '${path}'`)),
            undefined,
        );
    });

    it("must be mounted and writable if /etc/fstab lists it", async () => {
        const fstab = String.raw`printf '/dev/vdb %s xfs nofail\n' / /srv/my '/srv/my\040disk/' >/etc/fstab`;
        assert.match(findWrongDisk(await allocate("", fstab)) ?? "", /my disk\/ is in \/etc\/fstab/);
        assert.match(findWrongDisk(await allocate("", `${fstab}; disk '/srv/my disk' ro`)) ?? "", /read-only/);
        assert.equal(findWrongDisk(await allocate("", `${fstab}; disk '/srv/my disk' rw`)), undefined);
    });

    it("must not be in memory, and causes a warning if it is the root disk only on the new host", async () => {
        const inMemory = await factsAfter("");
        const root = { ...inMemory, fileSystem: "overlayfs", mountPoint: "/" };
        assert.match(findWrongDisk({ path, source: root, target: inMemory }) ?? "", /in memory/);
        assert.match(describeMoveToRootDisk({ path, source: inMemory, target: root }, "w2").join(), /a disk at \/srv/);
        assert.deepEqual(describeMoveToRootDisk({ path, source: root, target: root }, "w2"), []);
    });
});
