/** Runs the files of an example with the Pulumi CLI, @pulumi/aws and an AWS provider that is confined to moto. */
import assert from "node:assert/strict";
import { cp, readFile } from "node:fs/promises";
import { delimiter, join } from "node:path";
import type { EngineEvent } from "@pulumi/pulumi/automation";
import { Engine } from "../../support/engine";
import { root } from "../../support/root";
import { type AddedInputs, merged } from "./added-inputs";
import { AWS_TOOLS, type Moto } from "./moto";

const EVENT_LOG = "events.log";

export class ExampleStack {
    private added: AddedInputs = {};

    private constructor(
        readonly engine: Engine,
        /** The project's directory. */
        readonly folder: string,
    ) {}

    static async create(cli: string, example: string, moto: Moto): Promise<ExampleStack> {
        const env = {
            LAB_TERRAFORM_PROVIDER: await moto.confinedProvider(),
            NODE_PATH: [join(root, "node_modules"), join(AWS_TOOLS, "sdk/node_modules")].join(delimiter),
            // Enables --event-log.
            PULUMI_DEBUG_COMMANDS: "true",
            PULUMI_SKIP_CONFIRMATIONS: "true",
            // build/check-aws-examples.sh checks the types.
            PULUMI_NODEJS_TRANSPILE_ONLY: "true",
        };
        const engine = await Engine.start(cli, { name: "lab", env, show: (text) => process.stdout.write(text) });
        const folder = (await engine.shell("pwd")).stdout.trim();
        await cp(join(root, "examples", example), join(folder, "example"), { recursive: true });
        return new ExampleStack(engine, folder);
    }

    /** Adds inputs to all later runs, as if the user had edited the program. */
    addInputs(inputs: AddedInputs): void {
        this.added = merged(this.added, inputs);
    }

    /** Runs `up`, `preview`, `refresh` or `destroy` with its flags. Returns the engine's events, or throws its errors. */
    async pulumi(command: string): Promise<EngineEvent[]> {
        await this.engine.saveProgram(`
            require(${JSON.stringify(join(__dirname, "added-inputs"))}).addInputs(${JSON.stringify(this.added)});
            module.exports = require("./example");`);
        console.log(`$ pulumi ${command}`);
        // The engine shows only stderr while a command runs.
        const { status } = await this.engine.shell(
            `: >${EVENT_LOG}; PATH="${AWS_TOOLS}/bin:$PATH" pulumi ${command} --suppress-progress --event-log ${EVENT_LOG} >&2`,
        );
        const events = await this.events();
        const errors = events.flatMap(({ diagnosticEvent: event }) =>
            event?.severity === "error" ? [event.message] : [],
        );
        assert.equal(status, 0, `pulumi ${command} failed: ${errors.join("")}`);
        return events;
    }

    /** Returns the engine's events of the running command, or else of the last one. */
    async events(): Promise<EngineEvent[]> {
        const lines = (await readFile(join(this.folder, EVENT_LOG), "utf8")).split("\n").filter((line) => line !== "");
        return lines.map((line) => JSON.parse(line) as EngineEvent);
    }
}
