/** Publishes the working tree as a Git repository, for tests that install the package from Git. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { root } from "./root";

/** Commits the working tree to a new repository in `folder`, including uncommitted changes, and returns its URL. */
export async function publishWorkingTree(folder: string): Promise<string> {
    const repository = join(folder, "pulumi-mke.git");
    const git = (...args: string[]): Promise<unknown> => promisify(execFile)("git", args, { cwd: root });
    const location = [`--git-dir=${repository}`, `--work-tree=${root}`];
    const settings = ["-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgSign=false"];
    await git("init", "--quiet", "--bare", repository);
    await git(...location, "add", "--all");
    await git(...location, ...settings, "commit", "--quiet", "--message=test");
    return pathToFileURL(repository).href;
}
