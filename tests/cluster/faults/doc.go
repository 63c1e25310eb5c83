// SPDX-License-Identifier: Apache-2.0

// Package faults tests the product where the world around it is broken: a file
// system that refuses or loses power, configfs in the wrong place, disks that fail
// or hang, users without privilege, hostile surroundings, clocks that jump. It
// holds nothing but tests.
//
// When not to look here: for faults at each of the product's own steps, which
// tests/cluster/plan has, and those of nodes and networks, which tests/cluster/stop, tests/cluster/drift
// and tests/locks/locks have.
//
// The faults that concern files, configfs, heartbeat and input, and the tests that
// show what the product makes of them:
//
//	F1   kill -9 at every call of online, offline, apply; the next run heals, status tells
//	     tests/cluster/plan.TestFaultAtEveryCall
//	     tests/cluster/stack.TestOnlineAfterACrash
//	     tests/cluster/stack.TestNumberZeroThatIsNone
//	     tests/cluster/faults.TestTimeJumps
//	F2   each write, mkdir and rmdir of configfs failing; exactly undone
//	     tests/cluster/plan.TestFaultAtEveryCall
//	     tests/cluster/stack.TestFailingStepUndoesAll
//	     tests/cluster/stack.TestPlanReachesOrRestores
//	     tests/cluster/stack.TestRefusalsOfAQuietCluster
//	F3   the undo itself failing
//	     tests/cluster/plan.TestFaultAtEveryCall
//	     libo2cb/plan.TestApplyReportsWhatIsLeft
//	     libo2cb/plan.TestJournalFollowsApply
//	     libo2cb/plan.TestJournalTornAndBroken
//	F4   attributes missing, renamed, unknown
//	     libo2cb/configfs.TestClusterReadsWhatTheKernelHolds
//	     libo2cb/configfs.TestTiming
//	F5   another tool changing configfs between plan and apply
//	     libo2cb/plan.TestApplyRefusesAStalePlan
//	     libo2cb/plan.TestApplyVerifiesTheResult
//	     libo2cb/configfs.TestRemovedWhileReadingIsNoticed
//	     tests/cluster/plan.TestPlanAndUndo
//	F6   another cluster or stack, configfs missing, twice, read-only, in a container
//	     tests/cluster/faults.TestConfigFS
//	     tests/cluster/stack.TestUnloadKeepsWhatWasThere
//	     libo2cb/stack.TestLoadRefusesAnActiveUserStack
//	     libo2cb/plan.TestOtherCluster
//	F7   offline while a volume is mounted or a lock held
//	     tests/cluster/stop.TestStop
//	     tests/cluster/stack.TestLivingCluster
//	     libo2cb.TestOfflineNamesEveryUser
//	F8   disks that are gone, of another volume, with errors, with large sectors, hung
//	     tests/cluster/faults.TestDisks
//	     tests/cluster/faults.TestReset
//	     tests/cluster/global.TestHungDisk
//	     tests/cluster/monitor.TestErrors
//	     tests/cluster/monitor.TestStall
//	     tests/cluster/volumes.TestRefusals
//	     libo2cb/volume.TestReadSectorSize
//	     libo2cb/volume.TestFindAllBesideHungDisks
//	F9   loss of power at any write of cluster.conf
//	     tests/cluster/faults.TestPowerLoss
//	     tests/cluster/conf.TestOrderOfASave
//	     libo2cb/conf.TestStaleTempFilesAreRemoved
//	     libo2cb/conf.TestEditKeepsExtendedAttributes
//	F10  a file system that is full, read-only, over quota, broken, immutable; links
//	     tests/cluster/faults.TestFileSystemRefuses
//	     tests/cluster/conf.TestFaults
//	     tests/cluster/conf.TestFaultsCoverEveryCall
//	     libo2cb/conf.TestEditFollowsLinks
//	F11  many runs at once; a lock of the dead
//	     tests/cluster/plan.TestManyAtOnce
//	     tests/cluster/conf.TestParallelEditors
//	     tests/cluster/conf.TestDeadEditorBlocksNobody
//	     libo2cb/operation.TestLockExcludes
//	     libo2cb/operation.TestLockNamesItsHolder
//	F12  the file edited meanwhile
//	     libo2cb/conf.TestSaveRefusesAChangedFile
//	     libo2cb/conf.TestEditDetectsAConcurrentChange
//	F13  anything at all as input of the parsers
//	     libo2cb/conf.FuzzParse
//	     libo2cb/conf.FuzzEdit
//	     libo2cb/conf.TestLargeFiles
//	     libo2cb/conf.TestTooLargeFile
//	     libo2cb/settings.FuzzParse
//	     libo2cb/definition.FuzzRead
//	     tests/cluster/conf.TestGeneratedFiles
//	     tests/cluster/conf.TestGeneratedValidFiles
//	F14  malicious names
//	     tests/cluster/faults.TestNames
//	     libo2cb/cluster.TestCheckNames
//	     libo2cb/cluster.TestCheckRegionName
//	     libo2cb/configfs.TestNamesThatAreNotOneComponent
//	     libo2cb/configfs.TestNamesLongerThanTheKernels
//	     libo2cb/configfs.TestSymbolicLinksAreNotFollowed
//	F15  wrong and doubled values, stanzas that are not there, odd white space
//	     libo2cb/conf.TestParseVerifiedInputs
//	     libo2cb/conf.TestAllMistakesAtOnce
//	     libo2cb/conf.TestLargestFilesAreRead
//	     libo2cb/cluster.TestCheckNumberAndPort
//	     libo2cb/cluster.TestCheckAddress
//	     libo2cb/cluster.TestCheckCluster
//	     libo2cb.TestOnlineRefusals
//	     tests/cluster/conf.TestVerifiedInputs
//	     tests/cluster/stack.TestOnlineRefusesBeforeTheKernel
//	F16  commands in a settings file
//	     tests/cluster/faults.TestSettingsRunNothing
//	     libo2cb/settings.TestParseLines
//	F17  users without privilege
//	     tests/cluster/faults.TestUnprivileged
//	     tests/cluster/stack.TestRefusalsOfAQuietCluster
//	F18  umask, standard streams, variables and working directory of somebody's making
//	     tests/cluster/faults.TestHostileSurroundings
//	     libo2cb/stack.TestModprobeGetsAFixedEnvironment
//	F19  clocks that jump, processes that are stopped, process numbers that come again
//	     tests/cluster/faults.TestTimeJumps
//	     libo2cb/plan.TestJournalOfAnotherBoot
//	     tests/cluster/volumes.TestKilledHolder
package faults
