import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { RefusedError } from "../../../provider/basics/errors";
import { silentLog } from "../../../provider/basics/log";
import { type DefragReport, defragmentMembers, type MemberClient } from "../../../provider/stages/defragment";
import { EtcdCluster } from "../../world/support/etcd-server";
import { skipWithout } from "../../world/support/prerequisites";

const QUOTA = 4 * 1024 ** 2;
const VALUE = "x".repeat(100_000);

describe("defragmenting a real etcd", function () {
    this.timeout("2m");
    let cluster: EtcdCluster | undefined;
    let first: MemberClient;
    let others: MemberClient[] = [];

    before(async function () {
        skipWithout(this, "etcd");
        const started = await EtcdCluster.start(["c1", "c2", "c3"], [`--quota-backend-bytes=${QUOTA}`]);
        cluster = started;
        const connections = started.members.map(async (member): Promise<MemberClient> => {
            const etcd = await started.connect(member, 20_000);
            return { id: (await etcd.status()).memberId, etcd, diskFreeMiB: 1000 };
        });
        const [one = assert.fail(), ...rest] = await Promise.all(connections);
        [first, others] = [one, rest];
    });
    after(async () => {
        if (cluster !== undefined) for (const { etcd } of [first, ...others]) etcd.close();
        await cluster?.stop();
    });

    const write = async (key: string): Promise<boolean> =>
        first.etcd.compareAndSwap(key, VALUE, await first.etcd.getValue(key));
    const defragment = (isFull: boolean, rest = others): Promise<DefragReport> =>
        defragmentMembers({
            memberClients: [first, ...rest],
            isFull,
            timeoutSeconds: 60,
            assertMayProceed: () => Promise.resolve(),
            log: silentLog,
        });

    async function fill(keyOf: (count: number) => string): Promise<void> {
        await assert.rejects(async () => {
            for (let count = 0; ; count += 1) await write(keyOf(count));
        }, /database space exceeded/);
        assert.match((await first.etcd.alarms()).join(), /NOSPACE/);
    }

    it("recovers from NOSPACE with the leader last, and keeps the data", async () => {
        await fill(() => "rewritten");
        const { leaderId } = await first.etcd.status();
        const leader = (await first.etcd.members()).members.find(({ id }) => id === leaderId);
        const { members, clearedAlarm } = await defragment(true);
        assert.deepEqual([members.length, members.at(-1)?.name, clearedAlarm], [3, leader?.name, true]);
        for (const sizes of members)
            assert.ok(sizes.before > QUOTA / 2 && sizes.after < QUOTA / 8, JSON.stringify(sizes));
        assert.deepEqual(await first.etcd.alarms(), []);
        assert.equal((await first.etcd.getValue("rewritten"))?.content, VALUE);
        assert.ok(await write("new"));
    });

    it("refuses while a member is not reached or lacks disk space", async () => {
        await assert.rejects(defragment(false, others.slice(1)), {
            name: RefusedError.name,
            message: /c2 is not healthy/,
        });
        const shortOfSpace = others.map((one) => ({ ...one, diskFreeMiB: 0 }));
        await assert.rejects(defragment(false, shortOfSpace), { name: RefusedError.name, message: /has 0 MiB free/ });
    });

    it("fails if too little was freed for the next write", async () => {
        await fill((count) => `key-${count}`);
        // Free pages count towards the quota, so it varies how much space returns. Use that space up before the test write.
        const keep = first.etcd.compareAndSwap.bind(first.etcd);
        first.etcd.compareAndSwap = async (...request) => {
            for (let count = 0; count < (QUOTA / VALUE.length) * 10; count += 1)
                await keep(`more-${count}`, VALUE, undefined);
            return keep(...request);
        };
        await assert.rejects(defragment(true), /still over its quota[^]*quota-backend-bytes/);
    });
});
