// weir: hands the command line its server half.
#include "cli/cli.h"
#include "query/pool.h"

int main(int argc, char** argv) {
    return weir::cli::run_cli(argc, argv, weir::cli::serve, weir::query::worker_main);
}
