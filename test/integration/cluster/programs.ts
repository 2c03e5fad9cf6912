/** Finds the programs that integration tests need: on PATH first, then where Debian puts them. */
import { accessSync, constants, statSync } from 'node:fs';
import path from 'node:path';

const DEBIAN_DIRECTORIES = ['/usr/bin', '/usr/sbin'];

function isExecutable(file: string): boolean {
  try {
    accessSync(file, constants.X_OK);
    return statSync(file).isFile();
  } catch {
    return false;
  }
}

/** Every installed program of this name, the preferred one first. */
export function programsNamed(name: string, moreDirectories: readonly string[] = []): string[] {
  const onPath = (process.env['PATH'] ?? '').split(path.delimiter).filter(Boolean);
  const directories = new Set([...onPath, ...moreDirectories, ...DEBIAN_DIRECTORIES]);
  return [...directories].map((directory) => path.resolve(directory, name)).filter(isExecutable);
}

/** The path of a program. Throws, naming the Debian package, when it is not installed. */
export function findProgram(
  name: string,
  debianPackage: string,
  moreDirectories: readonly string[] = [],
): string {
  const [found] = programsNamed(name, moreDirectories);
  if (found !== undefined) return found;
  throw new Error(`${name} was not found. Install it (Debian package ${debianPackage}).`);
}

/** The path of a program from conda-forge, which installs .NET outside bin/. */
export function toolPath(name: string): string {
  const tools = process.env['HOLDFAST_TEST_TOOLS_BIN'] ?? '/nowhere';
  const files = ['.', '../lib/dotnet'].map((directory) => path.resolve(tools, directory, name));
  return files.find(isExecutable) ?? programsNamed(name)[0] ?? name;
}
