import { InputError } from "../provider/basics/errors";
import { inspect } from "../provider/inspect/inspection";
import { targetsOfTopic } from "../provider/inspect/meant";
import { type Topic, TOPICS } from "../provider/basics/topics";
import type { Command } from "./command";
import { filledIn, standaloneSection } from "./runbook";
import { FILE, FILE_OPTIONS, type FileFlags, subjectsIn } from "./subjects";
import { EXIT, type ExitCode, progressOn, type Terminal } from "./terminal";
import { columns } from "./text";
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
                .positional("file", { type: "string", describe: FILE.describe })
                .options(FILE_OPTIONS)
                .option("node", { type: "string", describe: "Name, address or etcd member ID of the affected node" })
                .option("timeout", {
                    type: "number",
                    default: 60,
                    describe: "Seconds to wait for the hosts and the cluster",
                })
                .check(({ file, node }) => node === undefined || file !== undefined || "--node requires a file"),
        ({ topic, file, node, timeout, ...flags }) => {
            const print = async (): Promise<ExitCode> => {
                if (topic === undefined)
                    terminal.stdout.write(`${columns(TOPICS.map((one) => [one, TOPIC_TITLES[one]])).join("\n")}\n`);
                else if (file === undefined) terminal.stdout.write(standaloneSection(topic));
                else return explainForCluster(terminal, { topic, file, node, timeout, ...flags });
                return EXIT.fine;
            };
            return recordExit(print());
        },
    );

interface ExplainRequest extends FileFlags {
    readonly topic: Topic;
    readonly file: string;
    readonly node: string | undefined;
    readonly timeout: number;
}

async function explainForCluster(
    terminal: Terminal,
    { topic, file, node, timeout, ...flags }: ExplainRequest,
): Promise<ExitCode> {
    const progress = progressOn(terminal);
    const found = await inspect(await subjectsIn(file, terminal, flags), { timeout, told: progress.told }).finally(
        progress.end,
    );
    const affected = targetsOfTopic(topic, found, node);
    if (node !== undefined && affected.nodes.length === 0) {
        throw new InputError({ stage: "explain", what: `node ${node} was not found in ${file} or in the cluster` });
    }
    const errors = found.clusters.flatMap((cluster) => ("error" in cluster ? [cluster.error] : []));
    errors.forEach((error) => terminal.stderr.write(`${error}\n`));
    terminal.stdout.write(filledIn(standaloneSection(topic), affected));
    return errors.length === 0 ? EXIT.fine : EXIT.failed;
}
