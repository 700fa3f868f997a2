from landed import Landed

landed = Landed("shop")
