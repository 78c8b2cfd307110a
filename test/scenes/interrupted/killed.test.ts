// @shards 7
import { adding, describeKilled, removing } from "./killing";
import { ON_LOST_MACHINES, ON_MACHINES_THAT_LIVE } from "./operations";
import { everywhere, spread } from "./spread";

describeKilled(
    "an operation that is killed at changes of every kind and run again",
    [...ON_MACHINES_THAT_LIVE, ...ON_LOST_MACHINES],
    spread(),
);

describeKilled(
    "an operation that is killed at any of its changes and run again @long",
    ON_MACHINES_THAT_LIVE,
    everywhere,
);

describeKilled(
    "an operation with the local ssh and the command tunnel that is killed and run again",
    [adding("c2", []), removing("c3", ["c2", "c3"]), removing("w1", ["w1"])].map((operation) => ({
        ...operation,
        isHardened: true,
    })),
    (moments) => [1, 2].flatMap((third) => moments[Math.floor((moments.length * third) / 3)] ?? []),
);
