/** Runs moto, an emulator of AWS's API, in a network namespace whose only interface is loopback. */
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { type IncomingMessage, request } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { root } from "../../support/root";
import { ServerProcess, temporaryFolder } from "../../support/server-process";

/** The folder that tools.sh fills. */
export const AWS_TOOLS = process.env["LAB_AWS"] ?? "";
export const REGION = "us-east-1";

const AWS_ENVIRONMENT = [
    "AWS_ENDPOINT_URL=http://127.0.0.1:5000",
    `AWS_DEFAULT_REGION=${REGION}`,
    "AWS_ACCESS_KEY_ID=lab",
    "AWS_SECRET_ACCESS_KEY=lab",
    "AWS_EC2_METADATA_DISABLED=true",
    "AWS_CONFIG_FILE=/dev/null",
    "AWS_SHARED_CREDENTIALS_FILE=/dev/null",
];
/** A command prefix that replaces the user's AWS and proxy settings. */
const WITH_LAB_ACCOUNT = [
    "env",
    ...Object.keys(process.env).flatMap((name) => (/^AWS_|_PROXY$/i.test(name) ? ["-u", name] : [])),
    ...AWS_ENVIRONMENT,
];
const START_TIMEOUT_MS = 120_000;

export class Moto extends ServerProcess {
    private constructor(
        private readonly folder = temporaryFolder("lab-moto"),
        private readonly socketPath = join(folder.path, "socket"),
    ) {
        const server = [join(AWS_TOOLS, "moto/bin/python"), join(root, "test/world/lab/aws/moto-server.py")];
        super("unshare", ["--net", ...WITH_LAB_ACCOUNT, ...server, socketPath]);
    }

    static async start(): Promise<Moto> {
        const moto = new Moto();
        try {
            await moto.waitUntil(() => moto.call("ec2/describe_vpcs").then(() => true), START_TIMEOUT_MS);
        } catch (error) {
            await moto.stop();
            throw error;
        }
        return moto;
    }

    /** Calls a method of boto3, such as `ec2/describe_instances`. */
    async call<Result>(method: string, args: object = {}): Promise<Result> {
        const outgoing = request({ socketPath: this.socketPath, path: `/${method}`, method: "POST", agent: false });
        const [response] = (await once(outgoing.end(JSON.stringify(args)), "response")) as [IncomingMessage];
        const body = await text(response);
        if (response.statusCode !== 200) throw new Error(`${method}: ${body}`);
        return JSON.parse(body) as Result;
    }

    /**
     * Returns the path of a script that starts Terraform's AWS provider in moto's namespace, where it can reach nothing
     * else. Its connection to the Pulumi plugin is a Unix socket.
     */
    async confinedProvider(): Promise<string> {
        const script = join(this.folder.path, "terraform-provider-aws");
        const command = `${WITH_LAB_ACCOUNT.join(" ")} '${join(AWS_TOOLS, "terraform/provider")}'`;
        await writeFile(script, `#!/bin/sh\nexec nsenter --net --target ${this.child.pid} ${command}\n`, {
            mode: 0o700,
        });
        return script;
    }

    override async stop(): Promise<void> {
        await super.stop();
        this.folder.remove();
    }
}
