#!/bin/sh
# As root, Chromium raises its own priority, and would starve the nodes on the same CPUs.
exec nice -n 5 setpriv --bounding-set=-sys_nice chromium "$@"
