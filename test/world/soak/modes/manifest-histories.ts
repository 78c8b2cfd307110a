/**
 * `--mode histories`: commits declare, edit, move, drop and revert manifests, between replacements and elections.
 * k0s may delete an object only if a commit removes it from a manifest, or drops the entry that created it.
 */
import { Scene } from "../../engine/scene";
import { elect, followLabelAdvice, manifestPath, MANIFESTS, namespaces, writeManifest } from "../../engine/stack-files";
import { Stacks } from "../../sim/k0s/stacks";
import { RESOURCES } from "../../sim/model/store";
import { type Mode, runTrial, SCANNED_OUTPUT } from "../driver";

/** The namespaces in each manifest of `files`. */
type Entries = Readonly<Record<string, readonly string[]>>;

const ROUNDS = 12;
const STACKS = ["platform", "apps"];
const STEPS = { update: 40, replacement: 150 };

export const historiesMode: Mode = (options) =>
    runTrial(options, async (trial) => {
        const { sim, stack, random, checker } = trial;
        const scene = await Scene.adopt(sim, stack, { plain: true, cp: "c1 c2 c3", pools: {}, balancer: "spread" });
        const stacks = new Stacks(sim.world);
        const hosts = ["c1", "c2", "c3"];
        const spares = ["c4", "c5", "c6", "c7"];
        let [previous, entries]: [Entries, Entries] = [{}, {}];
        /** The entry that has created each namespace. */
        const creators = new Map<string, string>();
        /** The entries that have created their file and all of its objects. */
        const sole = new Set<string>();
        const retired: string[] = [];
        let count = 0;

        const newName = (): string => `n${++count}`;
        const newManifest = (): string => `${random.pick(STACKS)}/${newName()}`;
        const exists = (name: string): boolean => sim.cluster.store.get(RESOURCES.namespaces, name) !== undefined;
        const hasFile = (manifest: string): boolean =>
            hosts.some((host) => sim.getHost(host).files.isFile(manifestPath(manifest)));
        const leader = (): string => sim.cluster.leader.holder?.host.name ?? "c1";
        const without = (manifest: string): Entries =>
            Object.fromEntries(Object.entries(entries).filter(([name]) => name !== manifest));

        async function deploy(next: Entries, replaced?: string): Promise<void> {
            const declared = Object.values(next).flat();
            const givenUp = Object.entries(entries).flatMap(([manifest, names]) =>
                names.filter(
                    (name) => !declared.includes(name) && (manifest in next || creators.get(name) === manifest),
                ),
            );
            const due = Object.keys(entries).flatMap((name) =>
                sole.has(name) && !(name in next) ? (entries[name] ?? []) : [],
            );
            for (const [manifest, names] of Object.entries(next)) {
                if (!(manifest in entries)) sole[hasFile(manifest) ? "delete" : "add"](manifest);
                for (const name of names.filter((each) => entries[manifest]?.includes(each) !== true)) {
                    creators.set(name, exists(name) ? "" : manifest);
                    if (exists(name)) sole.delete(manifest);
                }
            }
            if (replaced !== undefined) hosts[hosts.indexOf(replaced)] = spares.shift() ?? "";
            const files = Object.entries(next).map(
                ([name, names]) => [manifestPath(name), { content: namespaces(...names) }] as const,
            );
            const program = {
                cp: hosts.map((host, index) => `c${index + 1}=${host}`).join(" "),
                plane: { files: Object.fromEntries(files) },
            };
            const since = stacks.pruned.length;
            let errors = "";
            const up = (): Promise<unknown> =>
                trial.runCommand(`up ${program.cp} ${JSON.stringify(next)}`, async () => {
                    errors = await scene.tryUp(program, SCANNED_OUTPUT);
                    if (followLabelAdvice(sim, errors) > 0) errors = await scene.tryUp(program, SCANNED_OUTPUT);
                    await scene.wait(5);
                    return scene.outcomes;
                });
            const limit = replaced === undefined ? STEPS.update : STEPS.replacement;
            if (!random.chance(0.3) || (await trial.killDuring(limit, up))) await up();
            [previous, entries] = [entries, next];
            const require = (what: string, names: readonly string[]): unknown =>
                checker.require(names.length === 0, `${what}: ${names.join(", ")}`);
            const pruned = stacks.pruned.slice(since).map((object) => object.replace("Namespace/", ""));
            require("a valid commit failed", errors === "" ? [] : [errors]);
            require("k0s has deleted", pruned.filter((name) => !givenUp.includes(name)));
            require("the next leader would delete", stacks.endangered);
            require("retired objects are back", retired.filter(exists));
            require("declared objects are missing", declared.filter((name) => !exists(name)));
            require("dropped objects remain", due.filter((name) => !declared.includes(name) && exists(name)));
        }

        async function writeByHand(manifest: string, on: readonly string[], ...names: string[]): Promise<void> {
            writeManifest(sim, on.join(" "), manifest, namespaces(...names));
            await scene.wait(5);
        }

        /** A namespace that is new, or that an administrator has created with kubectl. */
        function anyNamespace(): string {
            const name = newName();
            if (trial.drawTestCase(0.3, "a manifest takes over an object"))
                sim.cluster.store.create(RESOURCES.namespaces, { metadata: { name } });
            return name;
        }

        const commits: Record<string, () => Promise<Entries> | Entries> = {
            "a new manifest is declared": () => ({ ...entries, [newManifest()]: [newName(), anyNamespace()] }),
            "an administrator's manifest is declared": async () => {
                const [manifest, names] = [newManifest(), [newName(), newName()]];
                await writeByHand(manifest, hosts, ...names);
                return { ...entries, [manifest]: names };
            },
        };
        const edits: Record<string, (manifest: string, names: readonly string[]) => Entries> = {
            "an object is added": (manifest, names) => ({ ...entries, [manifest]: [...names, anyNamespace()] }),
            "an object is replaced": (manifest, names) => ({ ...entries, [manifest]: [...names.slice(1), newName()] }),
            "a manifest is moved": (manifest, names) => ({ ...without(manifest), [newManifest()]: names }),
            "an entry is dropped": (manifest) => without(manifest),
            "a commit is reverted": () => previous,
        };
        /** Each leaves a trap for the election that the leader's replacement causes. */
        const slips: Record<string, () => Promise<void>> = {
            "the copies are alike": async () => undefined,
            "only the leader's copy is edited": async () => {
                const [manifest, name] = [newManifest(), newName()];
                await writeByHand(manifest, hosts, name);
                await writeByHand(manifest, [leader()], name, newName());
            },
            "a stack is retired on the leader": async () => {
                const name = newName();
                await writeByHand(`${name}/app`, hosts, name);
                sim.getHost(leader()).files.removeTree(`${MANIFESTS}/${name}`);
                await scene.wait(5);
                retired.push(name);
            },
        };
        function draw<T>(choices: Record<string, T>): T {
            const [title, choice] = random.pick(Object.entries(choices));
            trial.recordTestedCase(title);
            return choice;
        }

        for (let round = 1; round <= ROUNDS && checker.isClean; round += 1) {
            if (trial.drawTestCase(0.3, "another controller is elected")) {
                elect(sim, random.pick(hosts));
                await scene.wait(5);
            }
            const isEdit = Object.keys(entries).length > 0 && random.chance(0.7);
            const next = isEdit ? draw(edits)(...random.pick(Object.entries(entries))) : await draw(commits)();
            const replaces = spares.length > 0 && random.chance(0.3);
            if (replaces && random.chance(0.5)) await deploy(next, random.pick(hosts));
            else {
                await deploy(next);
                if (!replaces) continue;
                await draw(slips)();
                await deploy(entries, leader());
            }
        }
    });
