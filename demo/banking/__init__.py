"""The example domain that the simulator and the demo share: accounts of money."""
