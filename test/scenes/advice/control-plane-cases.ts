import assert from "node:assert/strict";
import type { MkeControlPlaneArgs } from "pulumi-mke";
import type { ControlPlaneSite } from "./control-plane-site";

interface ControlPlaneCase {
    readonly title: string;
    /** How many run at the start. */
    readonly controllers: number;
    readonly play: (site: ControlPlaneSite) => Promise<void>;
}

const FIVE = ["c1", "c2", "c3", "c4", "c5"];
const PERMITTED = { onUnreachable: "remove-from-cluster" } as const;

export const CONTROL_PLANE_CASES: readonly ControlPlaneCase[] = [
    ...(["in-place", "replace-first"] as const).flatMap((strategy) =>
        (["triggers", "refresh"] as const).map((cause) => ({
            title: `rebuilds two wiped controllers at fixed addresses in one run: ${strategy}, ${cause}`,
            controllers: 5,
            play: (site: ControlPlaneSite) => replaceTwoWiped(site, strategy, cause),
        })),
    ),
    {
        title: "deletes a dead first host and a healthy one in one run",
        controllers: 5,
        async play(site) {
            await site.up({ hosts: FIVE.map(site.address) });
            await powerOffFirst(site);
            await site.converge({ ...PERMITTED, hosts: FIVE.slice(2).map(site.address) }, FIVE.slice(2));
        },
    },
    {
        title: "deletes two dead and two healthy hosts whose deletes overlap",
        controllers: 5,
        async play(site) {
            await site.up({ hosts: FIVE.map(site.address) });
            site.sim.getHost("c3").powerOff();
            await powerOffFirst(site);
            await site.converge({ ...PERMITTED, hosts: [site.address("c5")] }, ["c5"]);
        },
    },
    {
        title: "asks for permission to delete a dead first host ahead of a healthy one",
        controllers: 3,
        async play(site) {
            await site.up({ hosts: FIVE.slice(0, 3).map(site.address) });
            await powerOffFirst(site);
            const args = { hosts: [site.address("c3")] };
            const command = /PULUMI_MKE_REMOVE_UNREACHABLE=(\S+) pulumi up$/m;
            const [, hosts] = command.exec(await site.refused(args, command)) ?? [];
            assert.equal(site.sim.members().length, 3);
            await site.converge(args, ["c3"], { env: { PULUMI_MKE_REMOVE_UNREACHABLE: hosts } });
        },
    },
    {
        title: "keeps a dead first host that is still listed, or protected",
        controllers: 3,
        async play(site) {
            const [a, b, c] = [site.address("c1"), site.address("c2"), site.address("c3")];
            await site.up({ ...PERMITTED, hosts: { a: { host: a, opts: { protect: true } }, b, c } });
            await powerOffFirst(site);
            await site.refused({ ...PERMITTED, hosts: { c } }, /has the option protect/);
            await site.refused({ ...PERMITTED, hosts: { a, c } }, /#quorum$/);
            assert.equal(site.sim.members().length, 3);
        },
    },
    {
        title: "keeps a broken first host that responds to SSH",
        controllers: 3,
        async play(site) {
            await site.up({ hosts: FIVE.slice(0, 3).map(site.address) });
            site.sim.getHost("c1").stopService();
            await site.wait();
            await site.refused({ ...PERMITTED, hosts: [site.address("c3")] }, /responds to SSH.*power it off/);
            assert.equal(site.sim.members().length, 3);
        },
    },
    {
        title: "replaces one targeted host at a time within maxControllers",
        controllers: 2,
        async play(site) {
            const plane = (a: string, b: string): MkeControlPlaneArgs => ({
                hosts: { a: site.address(a), b: site.address(b) },
                cluster: { maxControllers: 3 },
            });
            await site.up(plane("c1", "c2"));
            const replaced = plane("c3", "c4");
            await site.up(replaced, { targets: ["plane-a"] });
            assert.deepEqual(site.sim.memberNames(), ["c2", "c3"]);
            await site.converge(replaced, ["c3", "c4"], { targets: ["plane-b"] });
        },
    },
    {
        title: "adopts members with a k0s.version below 1.32, and refuses to install it",
        controllers: 2,
        async play(site) {
            const k0s = { version: "v1.31.2+k0s.0" };
            await site.converge({ k0s, hosts: ["c1", "c2"].map(site.address) }, ["c1", "c2"]);
            await site.refused({ k0s, hosts: ["c1", "c2", "c3"].map(site.address) }, /new nodes need 1\.32/);
            assert.equal(site.sim.getHost("c3").units.installed, undefined);
        },
    },
    {
        title: "keeps an untargeted dead sibling whose address changed",
        controllers: 3,
        async play(site) {
            const [a, b] = [site.address("c1"), site.address("c2")];
            await site.up({ ...PERMITTED, hosts: { a, b, c: site.address("c3") } });
            site.sim.getHost("c3").powerOff();
            await site.wait();
            const args = { ...PERMITTED, hosts: { a, b, c: site.address("c4"), d: site.address("c5") } };
            await site.refused(args, /PULUMI_MKE_REMOVE_UNREACHABLE=/, { targets: ["plane-d"] });
            assert.equal(site.sim.members().length, 3);
            await site.converge(args, ["c1", "c2", "c4", "c5"]);
        },
    },
    {
        title: "advises on replacing every address of a list if the state cannot be read",
        controllers: 2,
        async play(site) {
            await site.up({ hosts: ["c1", "c2"].map(site.address) });
            const hosts = ["c3", "c4"].map(site.address);
            await site.refused({ hosts }, /list the old and the new ones in `cluster.controllers` for one run/, {
                failsExport: true,
            });
            const controllers = FIVE.slice(0, 4).map(site.address);
            await site.converge({ hosts, cluster: { controllers } }, ["c3", "c4"]);
            await site.converge({ hosts }, ["c3", "c4"]);
        },
    },
];

async function powerOffFirst(site: ControlPlaneSite): Promise<void> {
    site.sim.getHost("c1").powerOff();
    await site.wait();
}

async function replaceTwoWiped(
    site: ControlPlaneSite,
    strategy: "in-place" | "replace-first",
    cause: "triggers" | "refresh",
): Promise<void> {
    const { sim } = site;
    const wiped = ["c1", "c4"];
    const plane = (renewed: readonly string[]): MkeControlPlaneArgs => ({
        ...PERMITTED,
        strategy,
        hosts: Object.fromEntries(
            FIVE.map((name) => [
                name,
                { host: site.address(name), triggers: [renewed.includes(name) ? "new" : "old"] },
            ]),
        ),
    });
    await site.up(plane([]));
    for (const name of wiped) sim.getHost(name).replaceWithBlankMachine();
    await site.wait();
    if (cause === "refresh") await site.stack.refresh();
    const args = plane(cause === "triggers" ? wiped : []);
    await site.converge(args, FIVE);
}
