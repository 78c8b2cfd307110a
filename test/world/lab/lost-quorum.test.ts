/** Loses two of three controllers, and recovers the last write with the commands that pulumi-mke prints. */
import assert from "node:assert/strict";
import { after, it } from "mocha";
import { PASSPHRASE_ENV_VAR } from "../../../provider/model/recovery/restore";
import { type Ended, pulumiMke } from "../../cli/command";
import { printedCommand, printedGoneFlags } from "../../cli/printed-command";
import { eventually } from "./checks";
import { clusterProgram } from "./from-blank";
import { kubectl, listEtcdMembers, peerUrlOf } from "./inspect";
import { describeOnBlankLab, folderOfSuite, k0sUnderTest } from "./lab";
import { c1, c2, c3, destroyMachine } from "./machines";

describeOnBlankLab("recovering from lost quorum", [c1, c2, c3], (lab) => {
    const folder = folderOfSuite("lab-lost-quorum");
    after(() => void Reflect.deleteProperty(process.env, PASSPHRASE_ENV_VAR));

    it("restores the survivor's last write, although the survivor misses a threshold", async () => {
        const layout = { controllers: [c1, c2, c3], workers: [], nodeLocal: true } as const;
        await lab().placeImage(c1, c2, c3);
        await lab().engine.up(clusterProgram(layout, k0sUnderTest(), { backup: { skip: true } }));
        const state = JSON.stringify(await lab().engine.state(), (key, value: unknown) =>
            key === "preflight" ? { ...(value as object), minCpus: 512 } : value,
        );
        const run = async (args: readonly string[]): Promise<Ended> => {
            const ended = await pulumiMke(args, state);
            console.log(`$ pulumi-mke ${args.join(" ")}\n${ended.stderr}${ended.stdout}`);
            return ended;
        };
        await kubectl(c3, "create configmap last-write");
        for (const machine of [c1, c2]) await destroyMachine(machine);

        const { stdout: report } = await run(["inspect", "-"]);
        process.env[PASSPHRASE_ENV_VAR] = "four words, one lab, no secret";
        const backup = await run(printedCommand(report, "backup", { FILE: "-", archives: folder }));
        const [archive = assert.fail(backup.stderr)] = /^\S+-no-quorum\.tar\.gz\.age/.exec(backup.stdout) ?? [];
        const restore = printedCommand(report, "restore", { FILE: "-", ARCHIVE: archive, HOST: c3.address });
        restore.push(...printedGoneFlags((await run(restore)).stderr));
        const plan = await run(restore);
        assert.doesNotMatch(plan.stdout, /newer/);
        assert.match(plan.stdout, /misses a `preflight` threshold/);
        const [confirm = assert.fail(plan.stderr)] = /--confirm \S+/.exec(plan.stdout) ?? [];
        assert.equal((await run([...restore, ...confirm.split(" ")])).code, 0);

        const peers = (await listEtcdMembers(c3)).map(({ peer }) => peer);
        assert.deepEqual(peers, [peerUrlOf(c3)]);
        await eventually(60, async () => assert.match(await kubectl(c3, "get configmap last-write"), /last-write/));
    });
});
