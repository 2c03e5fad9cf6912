# What .ci/run and .ci/long share. They run the tests as root on Node 24, some also on Node 20, and
# install what is missing with apt-get and micromamba. HOLDFAST_NODE24_BIN and HOLDFAST_NODE20_BIN
# may name directories that have these versions of Node. HOLDFAST_TEST_TOOLS_BIN may name the bin/
# of a conda environment in which the tools are kept between runs.

# Prints a directory with Node of the major version of $1. It is the given directory ($2), or that
# of the Node on PATH, or else a new installation of the version $1.
find_node() {
  local major=${1%%.*} bin=$2
  if [ -z "$bin" ] && [[ $(node --version 2>/dev/null) == "v$major".* ]]; then
    bin=$(dirname "$(command -v node)")
  elif [ -z "$bin" ]; then
    micromamba create -y -q -p "$scratch/node$major" -c conda-forge "nodejs=$1" >&2 || return
    bin=$scratch/node$major/bin
  fi
  [[ $("$bin/node" --version) == "v$major".* ]] && echo "$bin"
}

# Runs `npm test` with these arguments. A skip that test/repo/skips.mjs does not list is a failure.
run_tests() {
  scratch=$(mktemp -d)
  trap 'rm -rf "$scratch"' EXIT
  local node20 node24
  if ! node20=$(find_node 20.20.2 "${HOLDFAST_NODE20_BIN:-}") ||
    ! node24=$(find_node 24.16.0 "${HOLDFAST_NODE24_BIN:-}"); then
    echo "Node 20 or Node 24 could not be found or installed."
    echo "0 passed, 1 failed"
    return 1
  fi
  export PATH=$node24:$PATH HOLDFAST_NODE20_BIN=$node20
  export HOLDFAST_TEST_TOOLS_BIN=${HOLDFAST_TEST_TOOLS_BIN:-$scratch/tools/bin}
  # Go ignores the home directory and the settings of the machine's own Go. It downloads nothing,
  # except in a test that asks for the caller's GOPROXY. If that is empty, Go takes its default.
  export HOLDFAST_TEST_GOPROXY=${HOLDFAST_TEST_GOPROXY-${GOPROXY:-}}
  unset GOROOT GOFLAGS
  export GOENV=off GOPROXY=off GOTOOLCHAIN=local GOCACHE=$scratch/go-cache GOPATH=$scratch/go
  npm test --silent -- --install --strict-skips "$@"
}

# Starts the calling script again as root, with these arguments, unless it is root already.
become_root() {
  [ "$(id -u)" -eq 0 ] || exec sudo -E env "PATH=$PATH" bash ".ci/${0##*/}" "$@"
}
