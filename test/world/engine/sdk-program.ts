/** Runs a Pulumi program against the real SDK classes, and records what they register with the engine. */
import * as pulumi from "@pulumi/pulumi";
import { omitUndefined } from "../../../provider/basics/omit-undefined";
import { objectOrEmpty, type RawObject } from "../../../provider/model/raw-object";
import { recordOptions, resolveOutput, withoutSecrets } from "../support/mocks";
import { withoutStackTraces } from "./sdk-shortcuts";
import type { Program, UpOptions } from "./stack";

export interface Registrations extends Required<Pick<UpOptions, "dependencies">>, Pick<UpOptions, "programError"> {
    readonly program: Program;
}

/** `pulumi up` runs the program once in each phase. */
export type Phase = "preview" | "update";

/** The SDK's mocks are global, so programs run one at a time. */
let previousProgram: Promise<unknown> = Promise.resolve();

/** Returns the resources that the program registers. `declare` creates the resources and returns the nodes. */
export async function register(
    stack: string,
    declare: () => readonly pulumi.Resource[],
    project?: string,
    phase?: Phase,
): Promise<Registrations> {
    const registrations = await tryRegister(stack, declare, project, phase);
    if (registrations.programError !== undefined) throw registrations.programError;
    return registrations;
}

/** Like `register`, for a program that may throw: the nodes that it has yielded by then still reach the engine. */
export function tryRegister(
    stack: string,
    declare: () => Iterable<pulumi.Resource>,
    project = "project",
    phase: Phase = "update",
): Promise<Registrations> {
    const result = previousProgram.then(async () => {
        const program = new Map<string, RawObject>();
        const newResource: pulumi.runtime.Mocks["newResource"] = ({ name, type, custom, inputs }) => {
            const state = objectOrEmpty(withoutSecrets(inputs));
            // The simulated engine selects a resource's provider by `role`, which a worker's inputs lack.
            const role = type.endsWith("WorkerNode") ? { role: "worker" } : {};
            if (custom === true) program.set(name, { ...state, ...role });
            return { id: name, state };
        };
        const isPreview = phase === "preview";
        await pulumi.runtime.setMocks({ newResource, call: () => ({}) }, project, stack, isPreview, "organization");
        const registered = recordOptions();
        const nodes: pulumi.Resource[] = [];
        let programError: Error | undefined;
        try {
            withoutStackTraces(() => {
                for (const node of declare()) nodes.push(node);
            });
        } catch (error) {
            programError = error as Error;
        }
        await Promise.all(nodes.map(({ urn }) => resolveOutput(urn)));
        const dependencies = new Map([...registered].map(([name, { waitsFor }]) => [name, waitsFor]));
        return { program, dependencies, ...omitUndefined({ programError }) };
    });
    previousProgram = result;
    return result;
}
