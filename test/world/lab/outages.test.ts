/** Breaks the API with settings that k0s accepts. `LAB_SCENES` selects scenes by a regular expression for their titles. */
import { before, it } from "mocha";
import { describeOnDefaultCluster } from "./default-suite";
import { c1, c2, c3 } from "./machines";
import { OUTAGE_SCENES } from "./outage-scenes";
import { declare, installFirstController, up } from "./outage-stack";

const CONTROLLERS = [c1, c2, c3];
const SELECTED = new RegExp(process.env["LAB_SCENES"] ?? "");

describeOnDefaultCluster("changes that break the API, and drift beside them", CONTROLLERS, (lab) => {
    before("installs the first controller", installFirstController);

    for (const count of [1, 3]) {
        const scenes = OUTAGE_SCENES.filter(({ title, controllers }) => controllers === count && SELECTED.test(title));
        if (scenes.length === 0) continue;
        it(`declares ${count} of the controllers, and a worker`, async () => {
            lab().controllers.splice(0, Infinity, ...CONTROLLERS.slice(0, count));
            await declare(lab());
            await up(lab());
        });
        for (const { title, play } of scenes) it(title, () => play(lab()));
    }
});
