---- MODULE Situations ----
EXTENDS Counters
ServerForgets == Len(log') < Len(log)
LogIsFull == Len(log) = 4
LogGrowsToThree == Len(log') = 3
====
