"""The probe program of all tests and benchmarks: probes.py COMMAND ARGUMENTS

serve, probe, hold, talk, forge   servers and clients that show which addresses and ports connect (rules.py)
try, keep-busy                    one machine's probes of many protocols, for a comparison with routers (single.py)
world                             the clients and servers of all machines in one process (world.py)
"""
import importlib
import sys

MODULE_BY_COMMAND = {
    **dict.fromkeys(("serve", "probe", "hold", "talk", "forge"), "rules"),
    **dict.fromkeys(("try", "keep-busy"), "single"),
    "world": "world",
}

sys.dont_write_bytecode = True
command, *arguments = sys.argv[1:]
importlib.import_module(MODULE_BY_COMMAND[command]).COMMANDS[command](*arguments)
