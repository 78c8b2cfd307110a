import { InputError } from "../provider/basics/errors";
import { inspect, type InspectionTarget } from "../provider/inspect/inspection";
import { findRunbookTargets } from "../provider/inspect/runbook-targets";
import { type Topic, TOPICS } from "../provider/basics/topics";
import type { Command } from "./command";
import { fillInSection, namesWorker, readTopicsBySymptom, standaloneSection } from "./runbook";
import { FILE_ARGUMENT, FILE_OPTIONS, type FileFlags, INSPECTION_TIMEOUT_OPTION, loadNodes } from "./load-nodes";
import { EXIT, type ExitCode, createProgressReporter, type Terminal } from "./terminal";
import { formatColumns } from "./text";
import { TOPIC_TITLES } from "./topic-titles";

export const explain: Command = (program, terminal, recordExit) =>
    program.command(
        "explain [topic] [file]",
        "Print a runbook section, filled in for your cluster if a file is given, or list the topics",
        (options) =>
            options
                .positional("topic", {
                    type: "string",
                    choices: TOPICS,
                    describe: "Runbook topic from an error message",
                })
                .positional("file", { type: "string", describe: FILE_ARGUMENT.describe })
                .options(FILE_OPTIONS)
                .option("node", { type: "string", describe: "Name, address or etcd member ID of the affected node" })
                .option("timeout", INSPECTION_TIMEOUT_OPTION)
                .check(({ file, node }) => node === undefined || file !== undefined || "--node requires a file"),
        recordExit(async ({ topic, file, node, timeout, ...flags }) => {
            if (topic !== undefined && file !== undefined)
                return explainForCluster(terminal, { topic, file, node, timeout, ...flags });
            terminal.stdout.write(topic === undefined ? formatTopicList() : standaloneSection(topic));
            return EXIT.success;
        }),
    );

function formatTopicList(): string {
    const groups = readTopicsBySymptom().map(({ symptom, topics }) => {
        const rows = formatColumns(topics.map((name) => [name, TOPIC_TITLES[name]]));
        return `${symptom}:\n${rows.map((row) => `  ${row}\n`).join("")}`;
    });
    return groups.join("\n");
}

interface ExplainRequest extends FileFlags {
    readonly topic: Topic;
    readonly file: string;
    readonly node: string | undefined;
    readonly timeout: number;
}

/** Inspects the cluster, and prints the runbook section with the cluster's names and addresses in its commands. */
async function explainForCluster(
    terminal: Terminal,
    { topic, file, node, timeout, ...flags }: ExplainRequest,
): Promise<ExitCode> {
    const progress = createProgressReporter(terminal);
    const nodes = await loadNodes(file, terminal, flags);
    const section = standaloneSection(topic);
    const neededNodes = selectNeededNodes(nodes, section, node);
    const inspection = await inspect(neededNodes, { timeout, onProgress: progress.report }).finally(progress.end);
    const targets = findRunbookTargets(topic, inspection, node);
    if (node !== undefined && targets.nodes.length === 0) {
        throw new InputError({
            stage: "explain",
            what: `node ${node} was not found in ${file} or in the cluster`,
            advice: "Give --node a name, address or etcd member ID that `inspect` prints.",
        });
    }
    const errors = inspection.clusters.flatMap((cluster) => ("error" in cluster ? [cluster.error] : []));
    errors.forEach((error) => terminal.stderr.write(`${error}\n`));
    // etcd's members are unknown while the cluster is unavailable.
    const controllers = targets.controllers.length > 0 ? targets.controllers : declaredControllers(nodes);
    terminal.stdout.write(fillInSection(section, { ...targets, controllers }));
    return errors.length === 0 ? EXIT.success : EXIT.failed;
}

/**
 * Leaves out the workers that cannot appear in the section, once `node` is a listed address. A name does not suffice,
 * because only its host shows what a Node is called.
 */
function selectNeededNodes(
    nodes: readonly InspectionTarget[],
    section: string,
    node: string | undefined,
): readonly InspectionTarget[] {
    const chosen = nodes.find(({ inputs }) => inputs.host === node);
    if (chosen === undefined || (chosen.inputs.role !== "worker" && namesWorker(section))) return nodes;
    return nodes.filter(({ inputs }) => inputs.role !== "worker" || inputs.host === node);
}

/** The addresses of the controller nodes, and of the controllers in any node's `cluster` input. */
function declaredControllers(nodes: readonly InspectionTarget[]): string[] {
    const controllers = nodes.flatMap(({ inputs }) => [
        ...inputs.cluster.controllers,
        ...(inputs.role === "worker" ? [] : [inputs]),
    ]);
    return [...new Set(controllers.map(({ host }) => host))].sort();
}
