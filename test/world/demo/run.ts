/** `npm run demo`: replaces every node under a database, on simulated machines with the real Pulumi engine. */
import assert from "node:assert/strict";
import { Engine } from "../support/engine";
import { DemoCluster, NEW_NODES, OLD_NODES } from "./cluster";
import { summariesOnly } from "./output";
import { runInProcessGroup, stopSignal } from "./process-group";
import { HOW_TO_GET_PULUMI, obtainPulumi } from "./pulumi-cli";
import { differences, takeSnapshot } from "./snapshot";
import { measureTraffic, type RequestLog } from "./traffic";

async function adopt(cluster: DemoCluster, engine: Engine): Promise<void> {
    printStep("1. pulumi up: adopt c1 to c3 as MkeControllerNode and w1 to w3 as MkeWorkerNode");
    await engine.up(cluster.program(OLD_NODES));
    printResults(await cluster.verify(OLD_NODES));
}

async function refuseDataLoss(cluster: DemoCluster, engine: Engine): Promise<void> {
    printStep("2. pulumi up without w3: refused, because a database volume exists only on that host");
    const before = takeSnapshot(cluster.sim);
    const program = cluster.program({ ...OLD_NODES, workers: ["w1", "w2"] });
    await assert.rejects(engine.up(program), /exists only on Node w3/);
    assert.deepEqual(differences(before, takeSnapshot(cluster.sim)), []);
    printResults(["refused as expected; no file, service, etcd member, Node, pod or claim has changed"]);
}

async function repairDrift(cluster: DemoCluster, engine: Engine): Promise<void> {
    printStep("3. pulumi refresh, after c3 was wiped outside Pulumi: the drift is reported");
    const { memberId } = await engine.outputsOf("controller-3");
    cluster.sim.getHost("c3").replaceWithBlankMachine({ keepsHostKey: true });
    await engine.refresh();
    const drift = (await engine.outputsOf("controller-3"))["drift"] as string[];
    assert.notDeepEqual(drift, []);
    printResults(drift.map((line) => `drift of c3: ${line}`));

    printStep("4. pulumi up with the same program: c3's old etcd member is removed, and c3 joins again");
    await engine.up(cluster.program(OLD_NODES));
    assert.notEqual((await engine.outputsOf("controller-3"))["memberId"], memberId);
    printResults(await cluster.verify(OLD_NODES));
}

async function replaceAllNodes(cluster: DemoCluster, engine: Engine): Promise<void> {
    printStep(
        "5. pulumi up with six new hosts and drain.rules: recreate the database's replicas, and move the wiki's volume",
    );
    const rules = [{ selector: "app=db", volumes: "recreate", synced: "ready" }, { volumes: "move" }] as const;
    const program = cluster.program(NEW_NODES, { rules });
    const traffic = await measureTraffic(cluster, () => engine.up(program));
    const { minServing, replicas } = cluster.database;
    printResults([
        ...(await cluster.verify(NEW_NODES)),
        `database replicas serving: never fewer than ${minServing} of ${replicas}`,
        `database writes (modelled): ${summarize(traffic.database)}`,
        `Kubernetes API writes (HTTPS, not retried): ${summarize(traffic.api)}`,
    ]);
    // An API request can fail legitimately, if its controller stops or etcd elects a leader while it is in flight.
    assert.deepEqual(traffic.database.failures, []);
}

function summarize({ sent, failures }: RequestLog): string {
    const reasons = failures.length === 0 ? "" : ` (${[...new Set(failures)].join(", ")})`;
    return `${failures.length} of ${sent} failed${reasons}`;
}

function printStep(title: string): void {
    console.log(`\n${title}\n`);
}

function printResults(lines: readonly string[]): void {
    console.log();
    for (const line of lines) console.log(`   ${line}`);
}

/** A terminal shows Pulumi's progress as it happens. A log gets only the diagnostics and the result of each command. */
function pulumiPrinter(): (text: string) => void {
    if (process.stdout.isTTY) return (text) => process.stdout.write(text);
    return summariesOnly((line) => console.log(line));
}

async function runSteps(signal: AbortSignal): Promise<void> {
    const pulumi = await obtainPulumi(signal);
    if (pulumi === undefined) throw new Error(HOW_TO_GET_PULUMI);
    const cluster = await DemoCluster.start();
    let engine: Engine | undefined;
    try {
        engine = await Engine.start(pulumi, { name: "demo", signal, show: pulumiPrinter() });
        console.log(`Pulumi ${engine.version} (${pulumi}), and a simulated k0s cluster that runs a database`);
        for (const step of [adopt, refuseDataLoss, repairDrift, replaceAllNodes]) await step(cluster, engine);
    } finally {
        await engine?.close();
        await cluster.sim.close();
    }
}

async function main(): Promise<void> {
    // This file runs twice: npm starts it without an IPC channel, and it restarts itself with a channel.
    if (!process.connected) {
        process.exitCode = await runInProcessGroup(__filename, () => console.log("\ndemo: stopping"));
        return;
    }
    const signal = stopSignal();
    try {
        await runSteps(signal);
        console.log("\ndemo: all steps passed");
    } catch (error) {
        console.log(`\ndemo: failed: ${signal.aborted ? "interrupted" : reasonOf(error)}`);
        process.exitCode = 1;
    }
}

/** A `CommandError` repeats Pulumi's output, which a terminal has already shown in full. */
function reasonOf(error: unknown): string {
    if (!(error instanceof Error)) return String(error);
    return error.name === "CommandError" && process.stdout.isTTY ? "pulumi failed, see above" : error.message;
}

void main();
