import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { UnresponsiveHosts } from "../../provider/model/machine/unresponsive-hosts";
import type { ClusterConnection } from "../../provider/cluster/controller";
import { connectToFirstUsable, type CandidateResult } from "../../provider/cluster/first-usable";
import { failFastIfHostLost } from "../../provider/cluster/lost-hosts";
import { type ControllerCondition, describeOutage } from "../../provider/cluster/outage";
import { adviceText, comesFrom } from "../../provider/basics/errors";

const never = <T>(): Promise<T> => new Promise(() => undefined);

const isLost = (error: unknown): boolean => comesFrom(error, "lost-host");

describe("the description of an outage", () => {
    /** `voters`: as the etcd of the last host lists them. */
    function described(conditions: readonly (ControllerCondition | undefined)[], voters?: readonly string[]): string {
        const states = conditions.map((condition, index) => ({
            host: `c${index + 1}`,
            condition,
            votersWithoutLeader: index === conditions.length - 1 ? voters : undefined,
        }));
        const outage = describeOutage(states);
        return outage === undefined ? "" : `${outage.what}\n${adviceText(outage.advice)}`;
    }
    const ALL = ["c1", "c2", "c3"];

    it("advises starting stopped controllers if that restores quorum, but never one without data", () => {
        const text = described(["no-data", "stopped", "running"], ALL);
        assert.match(text, /`systemctl start k0scontroller` on c2\./);
        assert.doesNotMatch(text, /pulumi-mke restore/);
    });

    it("does not claim that quorum is lost if only SSH is down", () => {
        assert.match(described(["unreachable", "unreachable", "stopped"]), /^the state of the cluster is unknown/);
    });

    it("counts etcd's voters, including those that are not listed", () => {
        const text = described(["stopped", "running"], [...ALL, "c4", "c5"]);
        assert.match(
            text,
            /needs 3 of its 5 members, and has 2\nBring back at least 1 of c3, c4, c5 .*\n.* on c1 as well/,
        );
    });

    it("does not ask for erased controllers to be brought back", () => {
        assert.match(
            described(["blank", "no-data", "running"], ALL),
            /Too few controllers.*\n.*pulumi-mke backup.*\n.*--on HOST`/,
        );
    });

    it("points at the logs and the peer port if a majority runs", () => {
        assert.match(described(["unreachable", "running", "running"], ALL), /journalctl.*port 2380/);
    });

    it("is absent if a login was rejected, unless etcd reports that it has no leader", () => {
        assert.equal(described([undefined, "unreachable", "stopped"]), "");
        assert.match(described([undefined, "unreachable", "running"], ALL), /^etcd has lost quorum/);
    });
});

describe("an attempt to reach a host that a restore declared gone", () => {
    it("ends when the run learns of the restore, and is not repeated", async () => {
        const silent = new UnresponsiveHosts();
        const waiting = failFastIfHostLost(silent, "10.0.0.1", never, 1);
        silent.declareLost(["10.0.0.1"]);
        await assert.rejects(waiting, isLost);
        await assert.rejects(
            failFastIfHostLost(silent, "10.0.0.1", () => assert.fail("dialled again")),
            isLost,
        );
    });

    it("is made again once a machine has responded at that address", async () => {
        const silent = new UnresponsiveHosts();
        silent.markResponsive("10.0.0.1");
        silent.declareLost(["10.0.0.1"]);
        silent.markUnresponsive("10.0.0.1", 0);
        assert.equal(await failFastIfHostLost(silent, "10.0.0.1", () => Promise.resolve("up")), "up");
    });
});

describe("the search for the first usable controller", () => {
    it("does not wait for candidates that hang", async () => {
        const closed: string[] = [];
        const inspect = (host: string): Promise<CandidateResult> =>
            host === "hangs"
                ? never()
                : Promise.resolve({ connection: { close: () => closed.push(host) } as unknown as ClusterConnection });
        const { connection } = await connectToFirstUsable(["hangs", "hangs", "a", "b"], inspect, 1);
        assert.ok(connection);
        assert.ok(!closed.includes("a"));
    });
});
